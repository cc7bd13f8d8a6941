<?xml version="1.0" encoding="UTF-8"?>
<!--
  A callee who rings for -d milliseconds before answering, and logs each step (-trace_logs). It takes
  INVITE, ACK and BYE again, as a site that has taken the call over may repeat them.

  It succeeds when the answer was acknowledged and the BYE came.
-->
<scenario name="callee: ring, answer, absorb repetitions">
  <recv request="INVITE" rrs="true">
    <action><log message="invited [call_number] [timestamp]"/></action>
  </recv>

  <send>
    <![CDATA[

SIP/2.0 180 Ringing
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[pid]d[call_number]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Content-Length: 0

    ]]>
  </send>

  <pause/>
  <nop><action><log message="answered [call_number] [timestamp]"/></action></nop>

  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[pid]d[call_number]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Content-Type: application/sdp
Content-Length: [len]

v=0
o=callee 53655765 2353687637 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8
a=rtpmap:8 PCMA/8000

    ]]>
  </send>

  <recv request="INVITE" optional="global"/>
  <recv request="ACK"/>
  <recv request="ACK" optional="global"/>
  <recv request="BYE">
    <action><log message="ended [call_number] [timestamp]"/></action>
  </recv>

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

  <!-- Answers repetitions of the BYE. -->
  <timewait milliseconds="32000"/>
</scenario>
