<?xml version="1.0" encoding="UTF-8"?>
<!-- The phone of uac_flow.xml, with the same fields and Call-IDs (-cid_str), logs in again. In its old
     call it is then put on hold, and hung up on. It logs the peer's tag. -->
<scenario name="phone: log in again, go on with the call">
  <send start_txn="register3"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: register///[call_id]
    CSeq: 3 REGISTER
    Supported: outbound
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp>;reg-id=1;+sip.instance="<urn:uuid:[field3]>"
    Expires: 3600
    Content-Length: 0

  ]]></send>
  <recv response="401" response_txn="register3" auth="true"/>
  <send start_txn="register4"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: register///[call_id]
    CSeq: 4 REGISTER
    Supported: outbound
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp>;reg-id=1;+sip.instance="<urn:uuid:[field3]>"
    [field2]
    Expires: 3600
    Content-Length: 0

  ]]></send>

  <!-- Requests that have waited for the phone may overtake the answer. -->
  <recv response="200" response_txn="register4" optional="true"/>
  <recv request="INVITE">
    <action>
      <ereg regexp="a=sendonly" search_in="body" check_it="true" assign_to="hold"/>
      <ereg regexp=";tag=.*" search_in="hdr" header="From:" check_it="true" assign_to="tag"/>
      <log message="dialog [call_number] [$tag]"/>
    </action>
  </recv>
  <send><![CDATA[
    SIP/2.0 200 OK
    [last_Via:]
    [last_From:]
    [last_To:]
    [last_Call-ID:]
    [last_CSeq:]
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp;ob>
    Content-Type: application/sdp
    Content-Length: [len]

    v=0
    o=- 1 2 IN IP4 [local_ip]
    s=-
    c=IN IP4 [local_ip]
    t=0 0
    m=audio [media_port] RTP/AVP 8
    a=recvonly
  ]]></send>
  <recv response="200" response_txn="register4" optional="true"/>
  <recv request="ACK"/>
  <recv response="200" response_txn="register4" optional="true"/>
  <recv request="BYE"/>
  <send><![CDATA[
    SIP/2.0 200 OK
    [last_Via:]
    [last_From:]
    [last_To:]
    [last_Call-ID:]
    [last_CSeq:]
    Content-Length: 0

  ]]></send>
  <Reference variables="hold"/>
</scenario>
