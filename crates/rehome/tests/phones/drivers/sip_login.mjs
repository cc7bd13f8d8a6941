// Registers with the npm package `sip`, and prints the status of both answers.
//
// Usage: node sip_login.mjs USER PASSWORD SERVER, on the host of that server.

import { randomUUID } from "node:crypto";
import sip from "sip";
import digest from "sip/digest.js";

const [user, password, server] = process.argv.slice(2);
const port = 5070;
const uri = `sip:${user}@${server}`;
const request = {
  method: "REGISTER",
  uri: `sip:${server}`,
  headers: {
    to: { uri },
    from: { uri, params: { tag: randomUUID() } },
    "call-id": randomUUID(),
    cseq: { method: "REGISTER", seq: 0 },
    contact: [{ uri: `${uri}:${port}` }],
    "max-forwards": 70,
    // Without it, Rehome would choose the challenge as for SIPp.
    "user-agent": "npm sip",
  },
};

// The library makes a 408 if no answer comes.
function send() {
  request.headers.cseq.seq++;
  request.headers.via = [];
  return new Promise((resolve) => sip.send(request, (it) => it.status >= 200 && resolve(it)));
}

// With the server's address as its own name, the library would take the request for itself.
sip.start({ hostname: "phone.invalid", port, tcp: false }, () => {});
const challenge = await send();
digest.signRequest({}, request, challenge, { user, password });
console.log(`${challenge.status} ${(await send()).status}`);
process.exit(0);
