<?xml version="1.0" encoding="UTF-8"?>
<!--
  A caller who requires reliable provisional responses (RFC 3262).

  It succeeds when a 183 and a 180 came with RSeq 1 and 2, and both PRACKs and the BYE got 200.
-->
<scenario name="caller: require PRACK">
  <send start_txn="invite" retrans="500" start_rtd="answer">
    <![CDATA[

INVITE sip:[service]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
Contact: <sip:caller@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>
Call-ID: [call_id]
CSeq: 1 INVITE
Require: 100rel
Content-Type: application/sdp
Content-Length: [len]

v=0
o=caller 53655765 2353687637 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8
a=rtpmap:8 PCMA/8000

    ]]>
  </send>

  <recv response="100" response_txn="invite" optional="true"/>
  <recv response="183" response_txn="invite" rrs="true">
    <action>
      <ereg regexp="^ *1$" search_in="hdr" header="RSeq:" check_it="true" assign_to="seen"/>
    </action>
  </recv>

  <send start_txn="prack1" retrans="500">
    <![CDATA[

PRACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 2 PRACK
RAck: 1 1 INVITE
Content-Length: 0

    ]]>
  </send>

  <recv response="183" response_txn="invite" optional="true"/>
  <recv response="200" response_txn="prack1"/>
  <recv response="180" response_txn="invite" rrs="true">
    <action>
      <ereg regexp="^ *2$" search_in="hdr" header="RSeq:" check_it="true" assign_to="seen"/>
    </action>
  </recv>

  <send start_txn="prack2" retrans="500">
    <![CDATA[

PRACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 3 PRACK
RAck: 2 1 INVITE
Content-Length: 0

    ]]>
  </send>

  <recv response="180" response_txn="invite" optional="true"/>
  <recv response="200" response_txn="prack2"/>
  <recv response="200" response_txn="invite" rrs="true" rtd="answer"/>

  <send ack_txn="invite">
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 1 ACK
Content-Length: 0

    ]]>
  </send>

  <!-- The call is held for as long as the option -d says. -->
  <pause/>

  <send start_txn="bye" retrans="500" start_rtd="end">
    <![CDATA[

BYE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 4 BYE
Content-Length: 0

    ]]>
  </send>

  <recv response="200" response_txn="bye" rtd="end"/>

  <ResponseTimeRepartition value="10, 50, 100, 250, 500, 1000, 2000"/>
  <Reference variables="seen"/>
</scenario>
