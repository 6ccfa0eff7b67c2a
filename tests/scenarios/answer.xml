<?xml version="1.0" encoding="UTF-8"?>
<!-- An agent's device or a trunk's far end: rings, answers, talks for the configured time (300 ms), hangs up. -->
<scenario name="answer">
  <recv request="INVITE" rrs="true">
    <action><ereg regexp=".*" search_in="hdr" header="Contact:" assign_to="contact"/></action>
  </recv>
  <nop><action>
    <assignstr assign_to="unused" value="[$contact]"/>
    <ereg regexp="sip:[^>]*" search_in="var" variable="contact" assign_to="target"/>
  </action></nop>
  <send>
    <![CDATA[
      SIP/2.0 180 Ringing
      [last_Via:]
      [last_From:]
      [last_To:];tag=[pid]s[call_number]
      [last_Call-ID:]
      [last_CSeq:]
      Contact: <sip:[local_ip]:[local_port]>
      Content-Length: 0

    ]]>
  </send>
  <send retrans="500">
    <![CDATA[
      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      [last_To:];tag=[pid]s[call_number]
      [last_Call-ID:]
      [last_CSeq:]
      Contact: <sip:[local_ip]:[local_port]>
      Content-Type: application/sdp
      Content-Length: [len]

      v=0
      o=- 1 1 IN IP4 [local_ip]
      s=-
      c=IN IP4 [media_ip]
      t=0 0
      m=audio [auto_media_port] RTP/AVP 0
      a=rtpmap:0 PCMU/8000
    ]]>
  </send>
  <!-- A caller that is slow to read the 200 retransmits its INVITE. SIPp retransmits the 200 automatically.
       If the scenario resent it, SIPp would defer that until the ACK, then treat the ACK as unexpected and
       silently abort the call. -->
  <recv request="INVITE" optional="true"/>
  <recv request="ACK">
    <action>
      <ereg regexp="[^:]*.*" search_in="hdr" header="From:" assign_to="theirs"/>
      <ereg regexp="[^:]*.*" search_in="hdr" header="To:" assign_to="ours"/>
    </action>
  </recv>
  <pause/>
  <send retrans="500">
    <![CDATA[
      BYE [$target] SIP/2.0
      Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch]
      From:[$ours]
      To:[$theirs]
      Call-ID: [call_id]
      CSeq: 1 BYE
      Max-Forwards: 70
      Content-Length: 0

    ]]>
  </send>
  <recv response="200"/>
  <Reference variables="unused"/>
</scenario>
