// A phone with one call, for the node of `rehome dev` alone: SIP over WebSocket (RFC 7118) without
// timers or forks. The program carries it, so that it needs neither npm nor a network. A phone for
// users belongs on a SIP library, as sdk/browser-phone is.

const fresh = () => crypto.randomUUID().slice(0, 13);
const uriIn = (address) => /<([^>]*)>/.exec(address)?.[1] ?? address;

function parse(text) {
  const at = text.indexOf("\r\n\r\n");
  const [start, ...lines] = text.slice(0, at).split("\r\n");
  const named = (name) => lines.filter((line) => line.toLowerCase().startsWith(`${name}:`));
  const all = (name) => named(name).map((line) => line.slice(name.length + 1).trim());
  const [cseq, method] = (all("cseq")[0] ?? "").split(" ");
  const status = start.startsWith("SIP/") && Number(start.split(" ")[1]);
  return {
    start,
    status,
    cseq,
    method,
    named,
    all,
    one: (name) => all(name)[0],
    sdp: text.slice(at + 4),
  };
}

export class Phone {
  #turn = Promise.resolve();

  constructor(user, { domain, edge }, speaker, show) {
    Object.assign(this, { user, domain, edge, speaker, show, host: `${fresh()}.invalid` });
    this.login = { ...this.#dialogTo(user), target: `sip:${domain}` };
    this.#connect();
    setInterval(() => this.#register(), 50_000);
  }

  // Offers and answers take time, and must not overtake each other.
  inTurn(work) {
    this.#turn = this.#turn.then(work).catch((error) => this.hangUp(String(error)));
  }

  #connect() {
    this.socket = new WebSocket(`ws://${this.edge}`, "sip");
    this.socket.onopen = () => this.#register();
    this.socket.onmessage = ({ data }) =>
      this.inTurn(async () => {
        const message = parse(await new Response(data).text());
        if (message.method)
          await (message.status ? this.#onResponse(message) : this.#onRequest(message));
      });
    this.socket.onclose = () => {
      this.isReady = false;
      this.#end("No connection");
      setTimeout(() => this.#connect(), 1000);
    };
  }

  #dialogTo(user) {
    const target = `sip:${user.includes("@") ? user : `${user.replaceAll("#", "%23")}@${this.domain}`}`;
    const local = `<sip:${this.user}@${this.domain}>;tag=${fresh()}`;
    return { id: fresh(), local, remote: `<${target}>`, target, cseq: 0, routes: [] };
  }

  #send(lines, sdp = "") {
    lines.push(`Contact: <sip:${this.user}@${this.host};transport=ws>`);
    if (sdp) lines.push("Content-Type: application/sdp");
    lines.push(`Content-Length: ${sdp.length}`, "", sdp);
    if (this.socket.readyState === WebSocket.OPEN) this.socket.send(lines.join("\r\n"));
  }

  #request(dialog, method, { more = [], sdp, cseq = ++dialog.cseq, branch = fresh() } = {}) {
    dialog[method] = { more, sdp, cseq, branch };
    this.#send(
      [
        `${method} ${dialog.target} SIP/2.0`,
        `Via: SIP/2.0/WS ${this.host};branch=z9hG4bK${branch}`,
        "Max-Forwards: 70",
        `From: ${dialog.local}`,
        `To: ${dialog.remote}`,
        `Call-ID: ${dialog.id}`,
        `CSeq: ${cseq} ${method}`,
        ...dialog.routes.map((route) => `Route: ${route}`),
        ...more,
      ],
      sdp,
    );
  }

  #tagged(to) {
    return to.includes(";tag=") ? to : `${to};tag=${this.host}`;
  }

  #respond(request, status, sdp) {
    const copied = ["via", "record-route", "from", "call-id", "cseq"].flatMap(request.named);
    this.#send([`SIP/2.0 ${status}`, ...copied, `To: ${this.#tagged(request.one("to"))}`], sdp);
  }

  #register() {
    this.#request(this.login, "REGISTER", { more: ["Expires: 180"] });
  }

  async #onResponse(response) {
    const { status, method, one } = response;
    const dialog = [this.login, this.dialog].find((it) => it?.id === one("call-id"));
    if (String(dialog?.[method]?.cseq) !== response.cseq || method === "CANCEL") return;
    const { more, sdp, cseq, branch } = dialog[method];
    if (status < 200) return status > 100 && this.show("Ringing");
    if (method === "INVITE" && status >= 300)
      this.#request({ ...dialog, remote: one("to") }, "ACK", { cseq, branch });
    const challenge = one("www-authenticate") ?? one("proxy-authenticate");
    if (challenge && !more.join().includes("Authorization")) {
      const body = JSON.stringify([challenge, this.user, method, dialog.target]);
      const headers = { "Content-Type": "application/json" };
      const proof = await (await fetch("credentials", { method: "POST", headers, body })).text();
      const name = status === 401 ? "Authorization" : "Proxy-Authorization";
      this.#request(dialog, method, { more: [...more, `${name}: ${proof}`], sdp });
    } else if (method === "REGISTER") {
      if (!this.isReady) this.show(status < 300 ? "Ready" : response.start.slice(8));
      this.isReady = status < 300;
    } else if (status >= 300) {
      this.#end(response.start.slice(8));
    } else {
      const routes = response.all("record-route").reverse();
      Object.assign(dialog, { remote: one("to"), target: uriIn(one("contact")), routes });
      this.#request(dialog, "ACK", { cseq });
      if (dialog.isUp) return;
      dialog.isUp = true;
      await this.media.setRemoteDescription({ type: "answer", sdp: response.sdp });
      this.show("Talking");
    }
  }

  async #onRequest(request) {
    const { method, one, sdp } = request;
    const isKnown = this.dialog?.id === one("call-id");
    if (method === "ACK") {
      const isAnswer = isKnown && sdp && this.media?.signalingState === "have-local-offer";
      if (isAnswer) await this.media.setRemoteDescription({ type: "answer", sdp });
    } else if (method === "INVITE" && !one("to").includes(";tag=")) {
      if (this.dialog) return isKnown || this.#respond(request, "486 Busy Here");
      this.dialog = {
        id: one("call-id"),
        local: this.#tagged(one("to")),
        remote: one("from"),
        cseq: 0,
        target: uriIn(one("contact")),
        routes: request.all("record-route"),
        ringing: request,
      };
      this.#respond(request, "180 Ringing");
      this.show(`Call from ${uriIn(one("from"))}`);
    } else if (!isKnown && one("to").includes(";tag=")) {
      this.#respond(request, "481 Call Does Not Exist");
    } else if (method === "INVITE" || (method === "UPDATE" && sdp)) {
      this.#respond(request, "200 OK", await this.#describe(sdp));
    } else {
      this.#respond(request, "200 OK");
      const ringing = isKnown && method === "CANCEL" && this.dialog.ringing;
      if (ringing) this.#respond(ringing, "487 Request Terminated");
      if (ringing || method === "BYE") this.#end("Ended");
    }
  }

  // The answer to an offer, or else an offer. The relay is an ICE-lite agent, so it needs no candidates.
  async #describe(offer) {
    if (!this.media) {
      const silence = () => new AudioContext().createMediaStreamDestination().stream;
      const stream = await navigator.mediaDevices.getUserMedia({ audio: true }).catch(silence);
      this.media = new RTCPeerConnection();
      this.sender = this.media.addTrack(stream.getAudioTracks()[0], stream);
      // With Opus, a relay hears no DTMF.
      const { codecs } = RTCRtpReceiver.getCapabilities("audio");
      this.media
        .getTransceivers()[0]
        .setCodecPreferences(
          codecs.filter((it) => it.clockRate === 8000 && /PCM|event/.test(it.mimeType)),
        );
      this.speaker.srcObject = new MediaStream([this.media.getReceivers()[0].track]);
      this.mute(this.isMuted);
    }
    if (offer) await this.media.setRemoteDescription({ type: "offer", sdp: offer });
    await this.media.setLocalDescription();
    return this.media.localDescription.sdp;
  }

  async call(number) {
    if (this.dialog) return;
    const sdp = await this.#describe();
    this.dialog = this.#dialogTo(number.replace(/^sip:|\s/g, ""));
    this.#request(this.dialog, "INVITE", { sdp });
    this.show("Calling");
  }

  async answer() {
    const ringing = this.dialog?.ringing;
    if (!ringing) return;
    this.#respond(ringing, "200 OK", await this.#describe(ringing.sdp));
    Object.assign(this.dialog, { ringing: null, isUp: true });
    this.show("Talking");
  }

  press(key) {
    const dtmf = this.sender?.dtmf;
    if (dtmf?.canInsertDTMF) dtmf.insertDTMF(dtmf.toneBuffer + key);
  }

  mute(isMuted) {
    this.isMuted = isMuted;
    if (this.sender) this.sender.track.enabled = !isMuted;
  }

  hangUp(why = "Ended") {
    const { ringing, isUp, INVITE: invite } = this.dialog ?? {};
    if (ringing) this.#respond(ringing, "486 Busy Here");
    else if (isUp) this.#request(this.dialog, "BYE");
    else if (invite) return this.#request(this.dialog, "CANCEL", { ...invite, more: [], sdp: "" });
    this.#end(why);
  }

  #end(why) {
    this.sender?.track.stop();
    this.media?.close();
    Object.assign(this, { dialog: null, media: null, sender: null });
    this.show(why);
  }
}
