<?xml version="1.0" encoding="UTF-8"?>
<!--
  A caller who dials a number of its own for each call ("s" and the number of the call), holds the
  call for -d milliseconds, changes it by a re-INVITE, holds it again and hangs up. It logs when the
  INVITE and the BYE were sent, and when each request was answered (-trace_logs).

  It succeeds when the call was answered, and the re-INVITE and the BYE got 200.
-->
<scenario name="caller: hold, change, hold, hang up, a number for each call">
  <nop><action><log message="invited [call_number] [timestamp]"/></action></nop>
  <send start_txn="invite" retrans="500" start_rtd="answer">
    <![CDATA[

INVITE sip:s[call_number]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
Contact: <sip:caller@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:s[call_number]@[remote_ip]:[remote_port]>
Call-ID: [call_id]
CSeq: 1 INVITE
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
  <recv response="180" response_txn="invite" optional="true"/>
  <recv response="183" response_txn="invite" optional="true"/>
  <recv response="200" response_txn="invite" rrs="true" rtd="answer"/>
  <nop><action><log message="answered [call_number] [timestamp]"/></action></nop>

  <send ack_txn="invite">
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:s[call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 1 ACK
Content-Length: 0

    ]]>
  </send>

  <!-- The call is held for as long as the option -d says. -->
  <pause/>

  <send start_txn="invite2" retrans="500">
    <![CDATA[

INVITE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
Contact: <sip:caller@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:s[call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 2 INVITE
Content-Type: application/sdp
Content-Length: [len]

v=0
o=caller 53655765 2353687638 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8
a=rtpmap:8 PCMA/8000

    ]]>
  </send>

  <recv response="100" response_txn="invite2" optional="true"/>
  <recv response="200" response_txn="invite2"/>
  <nop><action><log message="changed [call_number] [timestamp]"/></action></nop>

  <send ack_txn="invite2">
    <![CDATA[

ACK [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:s[call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 2 ACK
Content-Length: 0

    ]]>
  </send>

  <pause/>
  <nop><action><log message="asking [call_number] [timestamp]"/></action></nop>

  <send start_txn="bye" retrans="500" start_rtd="end">
    <![CDATA[

BYE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
[routes]
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:s[call_number]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 3 BYE
Content-Length: 0

    ]]>
  </send>

  <recv response="200" response_txn="bye" rtd="end"/>
  <nop><action><log message="ended [call_number] [timestamp]"/></action></nop>

  <ResponseTimeRepartition value="10, 50, 100, 250, 500, 1000, 2000"/>
</scenario>
