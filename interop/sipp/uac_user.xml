<?xml version="1.0" encoding="ISO-8859-1" ?>
<!-- A user calls with a password, and hangs up. A line of the fields has the user, the domain,
     SIPp's keyword for authentication, and the number. -->
<scenario name="user">
  <send retrans="500"><![CDATA[
    INVITE sip:[field3]@[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    From: <sip:[field0]@[field1]>;tag=[pid]c[call_number]
    To: <sip:[field3]@[field1]>
    Call-ID: [call_id]
    CSeq: 1 INVITE
    Contact: <sip:[field0]@[local_ip]:[local_port]>
    Content-Length: 0

  ]]></send>
  <recv response="407" auth="true"/>
  <send><![CDATA[
    ACK sip:[field3]@[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch-2]
    From: <sip:[field0]@[field1]>;tag=[pid]c[call_number]
    To: <sip:[field3]@[field1]>[peer_tag_param]
    Call-ID: [call_id]
    CSeq: 1 ACK
    Content-Length: 0

  ]]></send>
  <send retrans="500"><![CDATA[
    INVITE sip:[field3]@[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    From: <sip:[field0]@[field1]>;tag=[pid]c[call_number]
    To: <sip:[field3]@[field1]>
    Call-ID: [call_id]
    CSeq: 2 INVITE
    Contact: <sip:[field0]@[local_ip]:[local_port]>
    [field2]
    Content-Length: 0

  ]]></send>
  <recv response="100" optional="true"/>
  <recv response="180" optional="true"/>
  <recv response="200"/>
  <send><![CDATA[
    ACK sip:[field3]@[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    From: <sip:[field0]@[field1]>;tag=[pid]c[call_number]
    To: <sip:[field3]@[field1]>[peer_tag_param]
    Call-ID: [call_id]
    CSeq: 2 ACK
    Content-Length: 0

  ]]></send>
  <send retrans="500"><![CDATA[
    BYE sip:[field3]@[field1] SIP/2.0
    Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
    From: <sip:[field0]@[field1]>;tag=[pid]c[call_number]
    To: <sip:[field3]@[field1]>[peer_tag_param]
    Call-ID: [call_id]
    CSeq: 3 BYE
    Content-Length: 0

  ]]></send>
  <recv response="200"/>
</scenario>
