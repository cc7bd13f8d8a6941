<?xml version="1.0" encoding="UTF-8"?>
<!--
  A callee who answers at once, agrees to one re-INVITE and waits for the caller to hang up.

  It succeeds when the BYE came. It logs a BYE that overtook the ACK of the re-INVITE (-trace_logs).
-->
<scenario name="callee: answer at once, agree to a change">
  <recv request="INVITE" rrs="true"/>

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

  <!-- The INVITE is repeated when both answers were lost, as at a balancer that restarts. -->
  <recv request="INVITE" optional="true"/>
  <recv request="ACK"/>
  <!-- Each repeated 200 gets an ACK (RFC 3261 section 13.2.2.4), here and after the change. -->
  <recv request="ACK" optional="global"/>
  <!-- The change. -->
  <recv request="INVITE"/>
  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_From:]
[last_To:]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Content-Type: application/sdp
Content-Length: [len]

v=0
o=callee 53655765 2353687638 IN IP[local_ip_type] [local_ip]
s=-
c=IN IP[media_ip_type] [media_ip]
t=0 0
m=audio [media_port] RTP/AVP 8
a=rtpmap:8 PCMA/8000

    ]]>
  </send>

  <!-- If the ACK is lost, the BYE may come before the 200 is repeated. -->
  <recv request="BYE" optional="true" next="bye">
    <action><log message="overtaken [call_number] [timestamp]"/></action>
  </recv>
  <recv request="ACK"/>
  <recv request="ACK" optional="global"/>
  <recv request="BYE"/>

  <label id="bye"/>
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

  <!-- Answers repetitions of the BYE. The ACK of a repeated 200 may still come, too. -->
  <label id="linger"/>
  <recv request="ACK" timeout="2000" ontimeout="over" next="linger"/>
  <label id="over"/>
  <nop/>
</scenario>
