<?xml version="1.0" encoding="UTF-8"?>
<!--
  A callee who requires reliable provisional responses (RFC 3262) of a caller who has not offered them.

  It succeeds when its 421 brings an INVITE that supports them, and its 183 the right PRACK.
-->
<scenario name="callee: require PRACK">
  <recv request="INVITE"/>

  <send>
    <![CDATA[

SIP/2.0 421 Extension Required
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[pid]d[call_number]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Require: 100rel
Content-Length: 0

    ]]>
  </send>

  <recv request="ACK"/>
  <recv request="INVITE">
    <action>
      <ereg regexp="Supported: [a-z, ]*100rel" search_in="msg" check_it="true" assign_to="seen"/>
      <ereg regexp=".*" search_in="hdr" header="Via:" assign_to="via"/>
    </action>
  </recv>

  <send retrans="500">
    <![CDATA[

SIP/2.0 183 Session Progress
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[pid]d[call_number]
[last_Call-ID:]
[last_CSeq:]
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Require: 100rel
RSeq: 70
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

  <recv request="PRACK">
    <action>
      <ereg regexp="70 2 INVITE" search_in="hdr" header="RAck:" check_it="true" assign_to="seen"/>
    </action>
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

  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
Via:[$via]
[last_Record-Route:]
[last_From:]
[last_To:]
[last_Call-ID:]
CSeq: 2 INVITE
Contact: <sip:callee@[local_ip]:[local_port]>
Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE
Content-Length: 0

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

  <Reference variables="seen"/>
</scenario>
