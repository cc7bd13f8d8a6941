<?xml version="1.0" encoding="ISO-8859-1" ?>
<!-- A phone registers, is asked for its password, and registers with it. A line of the fields has
     the user, the domain, and SIPp's keyword for authentication. -->
<scenario name="log in">
  <send retrans="500"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=[pid]r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: [call_id]
    CSeq: 1 REGISTER
    Contact: <sip:[field0]@[local_ip]:[local_port]>
    Expires: 3600
    User-Agent: SIPp
    Content-Length: 0

  ]]></send>
  <recv response="401" auth="true"/>
  <send retrans="500"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=[pid]r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: [call_id]
    CSeq: 2 REGISTER
    Contact: <sip:[field0]@[local_ip]:[local_port]>
    [field2]
    Expires: 3600
    User-Agent: SIPp
    Content-Length: 0

  ]]></send>
  <recv response="200"/>
</scenario>
