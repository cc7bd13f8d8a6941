<?xml version="1.0" encoding="UTF-8"?>
<!-- A phone logs in over a connection of its own (-t tn), calls, and talks until the connection
     breaks. Nobody can connect to its Contact. A line of the fields has the user, the domain, SIPp's
     keyword for authentication, and the UUID of the instance. It logs the peer's tag. -->
<scenario name="phone: log in, call, lose the connection">
  <send start_txn="register1"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: register///[call_id]
    CSeq: 1 REGISTER
    Supported: outbound
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp>;reg-id=1;+sip.instance="<urn:uuid:[field3]>"
    Expires: 3600
    Content-Length: 0

  ]]></send>
  <recv response="401" response_txn="register1" auth="true"/>
  <send start_txn="register2"><![CDATA[
    REGISTER sip:[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=r[call_number]
    To: <sip:[field0]@[field1]>
    Call-ID: register///[call_id]
    CSeq: 2 REGISTER
    Supported: outbound
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp>;reg-id=1;+sip.instance="<urn:uuid:[field3]>"
    [field2]
    Expires: 3600
    Content-Length: 0

  ]]></send>
  <recv response="200" response_txn="register2"/>

  <send start_txn="invite1"><![CDATA[
    INVITE sip:030123456@[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=z9hG4bK-first-[call_number];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=c[call_number]
    To: <sip:030123456@[field1]>
    Call-ID: [call_id]
    CSeq: 1 INVITE
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp;ob>
    Content-Type: application/sdp
    Content-Length: [len]

    v=0
    o=- 1 1 IN IP4 [local_ip]
    s=-
    c=IN IP4 [local_ip]
    t=0 0
    m=audio [media_port] RTP/AVP 8
    a=sendrecv
  ]]></send>
  <recv response="100" response_txn="invite1" optional="true"/>
  <recv response="407" response_txn="invite1" auth="true"/>
  <send ack_txn="invite1"><![CDATA[
    ACK sip:030123456@[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=z9hG4bK-first-[call_number];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=c[call_number]
    [last_To:]
    Call-ID: [call_id]
    CSeq: 1 ACK
    Content-Length: 0

  ]]></send>

  <send start_txn="invite2"><![CDATA[
    INVITE sip:030123456@[field1] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=c[call_number]
    To: <sip:030123456@[field1]>
    Call-ID: [call_id]
    CSeq: 2 INVITE
    [field2]
    Contact: <sip:[field0]@[local_ip]:9;transport=tcp;ob>
    Content-Type: application/sdp
    Content-Length: [len]

    v=0
    o=- 1 1 IN IP4 [local_ip]
    s=-
    c=IN IP4 [local_ip]
    t=0 0
    m=audio [media_port] RTP/AVP 8
    a=sendrecv
  ]]></send>
  <recv response="100" response_txn="invite2" optional="true"/>
  <recv response="200" response_txn="invite2" rrs="true"/>
  <send ack_txn="invite2"><![CDATA[
    ACK [next_url] SIP/2.0
    Via: SIP/2.0/TCP [local_ip]:[local_port];branch=[branch];rport
    Max-Forwards: 70
    From: <sip:[field0]@[field1]>;tag=c[call_number]
    [last_To:]
    Call-ID: [call_id]
    CSeq: 2 ACK
    Content-Length: 0

  ]]></send>
  <nop><action><log message="dialog [call_number] [peer_tag_param]"/></action></nop>
  <recv request="BYE"/>
</scenario>
