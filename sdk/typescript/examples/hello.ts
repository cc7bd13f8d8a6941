import { Application } from "rehome";

const app = new Application({ state: { who: "", since: 0 } });

app.on("begin", (call, event) => {
  call.header("next", "Subject", "Hello from my application");
  call.state = { who: event.request.caller.user, since: call.now }; // Rehome keeps it.
});

app.on("ended", "caller", (call) => {
  console.log(`${call.state.who} called for ${Math.round((call.now - call.state.since) / 1000)} s`);
});

await app.serve();
