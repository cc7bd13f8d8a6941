<?xml version="1.0" encoding="UTF-8"?>
<!--
  A set-top box: it subscribes to "firmware", and logs the CSeq and the release of each NOTIFY
  (-trace_logs). When it first hears of release 2 it refreshes its subscription. It never ends.

  Run it with "-default_behaviors none", so that a late repetition does not end a box.
-->
<scenario name="set-top box">
  <send retrans="500" start_txn="first">
    <![CDATA[

SUBSCRIBE sip:firmware@cable.example SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
From: <sip:box[call_number]@cable.example>;tag=b[call_number]
To: <sip:firmware@cable.example>
Call-ID: [call_id]
CSeq: 1 SUBSCRIBE
Contact: <sip:box[call_number]@[local_ip]:[local_port]>
Event: update
Expires: 86400
Content-Length: 0

    ]]>
  </send>
  <recv response="200" response_txn="first" rrs="true"/>

  <label id="listen"/>
  <recv request="NOTIFY">
    <action>
      <ereg regexp="[0-9]+" search_in="hdr" header="CSeq:" assign_to="number"/>
      <ereg regexp=".*" search_in="hdr" header="From:" assign_to="notifier"/>
      <ereg regexp="[0-9]+" search_in="body" assign_to="release"/>
      <ereg regexp="2" search_in="body" assign_to="is_due"/>
      <log message="told [call_number] [$number] [$release] [timestamp]"/>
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
  <nop next="listen" test="is_refreshed"/>
  <nop next="refresh" test="is_due"/>
  <nop next="listen"/>

  <label id="refresh"/>
  <pause/>
  <send retrans="500" start_txn="refresh">
    <![CDATA[

SUBSCRIBE [next_url] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch];rport
Max-Forwards: 70
From: <sip:box[call_number]@cable.example>;tag=b[call_number]
To:[$notifier]
Call-ID: [call_id]
CSeq: 2 SUBSCRIBE
Contact: <sip:box[call_number]@[local_ip]:[local_port]>
Event: update
Expires: 86400
Content-Length: 0

    ]]>
  </send>
  <recv response="200" response_txn="refresh" next="listen">
    <action><assign assign_to="is_refreshed" value="1"/></action>
  </recv>
</scenario>
