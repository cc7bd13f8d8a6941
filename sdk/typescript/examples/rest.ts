// Calls by REST, with status webhooks. Post {"from": "alice", "to": "bob"} under a key of your
// own, and later {"say": "..."} or {"keys": "12#"}. DELETE /v1/calls/ID hangs up.

import { Application } from "rehome";

type Order = { from?: string; to?: string; say?: string; keys?: string };

const uri = (user: string) => `sip:${user}@${process.env.SIP_DOMAIN}`;
const app = new Application({ state: { to: "" } });

app.on("begin", (call) => call.passOn());

app.on("told", (call, event) => {
  const { from, to, say, keys } = event.body as Order;
  if (from && to && !call.state.to) {
    call.state.to = uri(to);
    call.statusTo("log");
    call.dial("a", { uri: uri(from), caller_id: uri(to) });
  } else if (call.legs.b === "answered" && (say || /^[\d*#]{1,64}$/.test(keys ?? ""))) {
    call.play("b", say ? `say:${say}` : `keys:${keys}`);
  } else {
    return call.respond({ ok: false });
  }
  call.respond({ ok: true });
});

app.on("answered", "a", (call) => {
  call.dial("b", call.state.to);
  call.link("a", "b");
});

await app.serve();
