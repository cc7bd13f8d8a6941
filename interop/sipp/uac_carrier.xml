<?xml version="1.0" encoding="UTF-8"?>
<!--
  A caller behind a proxy, who requires PRACK, and hangs up after an INFO from the callee.

  It succeeds when its BYE is answered.
-->
<scenario name="caller: requires PRACK">
  <send retrans="500">
    <![CDATA[

INVITE sip:+4930123456@carrier.test SIP/2.0
Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
Max-Forwards: 70
From: <sip:+442079460000@carrier.test>;tag=[pid]
To: <sip:+4930123456@carrier.test>
Call-ID: [call_id]
CSeq: 1 INVITE
Require: 100rel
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

  <recv response="100" optional="true"/>
  <recv response="180" rrs="true">
    <action>
      <ereg regexp="[^ ].*" search_in="hdr" header="RSeq:" check_it="true" assign_to="rseq"/>
      <ereg regexp="[^ ].*" search_in="hdr" header="To:" check_it="true" assign_to="to"/>
    </action>
  </recv>

  <send retrans="500">
    <![CDATA[

PRACK [next_url] SIP/2.0
Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
[routes]
Max-Forwards: 70
From: <sip:+442079460000@carrier.test>;tag=[pid]
To: [$to]
Call-ID: [call_id]
CSeq: 2 PRACK
RAck: [$rseq] 1 INVITE
Content-Length: 0

    ]]>
  </send>

  <recv response="200"/>
  <recv response="200"/>

  <send>
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
[routes]
Max-Forwards: 70
From: <sip:+442079460000@carrier.test>;tag=[pid]
To: [$to]
Call-ID: [call_id]
CSeq: 1 ACK
Content-Length: 0

    ]]>
  </send>

  <recv request="INFO"/>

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

BYE [next_url] SIP/2.0
Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
[routes]
Max-Forwards: 70
From: <sip:+442079460000@carrier.test>;tag=[pid]
To: [$to]
Call-ID: [call_id]
CSeq: 3 BYE
Content-Length: 0

    ]]>
  </send>

  <recv response="200"/>
</scenario>
