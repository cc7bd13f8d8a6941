<?xml version="1.0" encoding="UTF-8"?>
<!--
  A callee behind a proxy, who answers only after the PRACK of its 180.

  It succeeds when a re-INVITE and the BYE have followed.
-->
<scenario name="callee: wants PRACK">
  <recv request="INVITE">
    <action>
      <ereg regexp="[^ ].*" search_in="hdr" header="CSeq:" check_it="true" assign_to="cseq"/>
      <ereg regexp="[^ ].*" search_in="hdr" header="Via:" occurrence="1" check_it="true" assign_to="via1"/>
      <ereg regexp="[^ ].*" search_in="hdr" header="Via:" occurrence="2" check_it="true" assign_to="via2"/>
      <ereg regexp="[^ ].*" search_in="hdr" header="Record-Route:" occurrence="1" check_it="true" assign_to="route1"/>
      <ereg regexp="[^ ].*" search_in="hdr" header="Record-Route:" occurrence="2" check_it="true" assign_to="route2"/>
    </action>
  </recv>

  <send retrans="500">
    <![CDATA[

SIP/2.0 180 Ringing
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[pid]
[last_Call-ID:]
[last_CSeq:]
Require: 100rel
RSeq: 7
Contact: <sip:far@[local_ip]:[local_port]>
Content-Length: 0

    ]]>
  </send>

  <recv request="PRACK"/>

  <send>
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Content-Length: 0

    ]]>
  </send>

  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
Via: [$via1]
Via: [$via2]
Record-Route: [$route1]
Record-Route: [$route2]
[last_From:]
[last_To:]
[last_Call-ID:]
CSeq: [$cseq]
Contact: <sip:far@[local_ip]:[local_port]>
Content-Type: application/sdp
Content-Length: [len]

v=0
o=carrier 1 1 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8

    ]]>
  </send>

  <recv request="ACK"/>

  <recv request="INVITE"/>

  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:far@[local_ip]:[local_port]>
Content-Type: application/sdp
Content-Length: [len]

v=0
o=carrier 1 1 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8

    ]]>
  </send>

  <recv request="ACK"/>

  <recv request="BYE"/>

  <send>
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Content-Length: 0

    ]]>
  </send>
</scenario>
