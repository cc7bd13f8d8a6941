<?xml version="1.0" encoding="UTF-8"?>
<!-- A callee who answers at once, with a tag, a Contact and SDP of a shape. -->
<scenario name="callee: answer at once">
  <recv request="INVITE" rrs="true"/>

  <send retrans="500">
    <![CDATA[

SIP/2.0 200 OK
[last_Via:]
[last_Record-Route:]
[last_From:]
[last_To:];tag=[field3]
[last_Call-ID:]
[last_CSeq:]
{callee-headers}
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

  <recv request="ACK"/>
  <pause milliseconds="3600000"/>
</scenario>
