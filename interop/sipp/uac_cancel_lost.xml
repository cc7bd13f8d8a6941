<?xml version="1.0" encoding="UTF-8"?>
<!--
  A caller who hangs up while it rings, -d milliseconds after the 180, when the site that rang is
  no longer there. It logs each 180 (-trace_logs).

  It succeeds when the CANCEL was answered, with 200 or 481 (RFC 3261 section 9.2). Nothing is asked
  of the INVITE, whose transaction went with the site.
-->
<scenario name="caller: cancel a call whose site is gone">
  <send retrans="500">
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

  <recv response="100" optional="true"/>
  <recv response="180">
    <action><log message="rang [call_number] [timestamp]"/></action>
  </recv>

  <!-- The site is killed meanwhile; -d says how long this lasts. -->
  <pause/>

  <send retrans="500">
    <![CDATA[

CANCEL sip:[service]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch-4];rport
Max-Forwards: 70
From: <sip:caller@[local_ip]:[local_port]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>
Call-ID: [call_id]
CSeq: 1 CANCEL
Content-Length: 0

    ]]>
  </send>

  <recv response="481" optional="true" next="over"/>
  <recv response="487" optional="true" next="over"/>
  <recv response="200"/>

  <label id="over"/>
  <timewait milliseconds="1000"/>
</scenario>
