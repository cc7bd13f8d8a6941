<?xml version="1.0" encoding="UTF-8"?>
<!--
  A caller whose numbers, hosts and tags come from a file: a call of a shape that "cargo xtask
  dictionary" fills in. It holds the call until it is ended.
-->
<scenario name="caller: hold">
  <send retrans="500">
    <![CDATA[

INVITE sip:[field5]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
{caller-headers}
Max-Forwards: 70
From: [field2] <sip:[field0]@[field1]>;tag=[field3]
To: <sip:[field5]@[field8]>
Call-ID: [field4]///[call_id]
CSeq: 1 INVITE
Content-Type: application/sdp
Content-Length: [len]

v=0
o=- [field6] 1 IN IP4 [field9]
s=-
c=IN IP4 [field9]
t=0 0
{sdp}

    ]]>
  </send>

  <recv response="100" optional="true"/>
  <recv response="180" optional="true"/>
  <recv response="200" rrs="true"/>
  <nop><action><log message="dialog [call_number] [peer_tag_param]"/></action></nop>

  <send>
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: [field2] <sip:[field0]@[field1]>;tag=[field3]
To: <sip:[field5]@[field8]>[peer_tag_param]
Call-ID: [field4]///[call_id]
CSeq: 1 ACK
Content-Length: 0

    ]]>
  </send>

  <pause/>
</scenario>
