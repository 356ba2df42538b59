// Connects a client and queues its events for the test. The test defines `id` and `options` before this script.
const { connect } = await import(options.nodes[0] + "/trunkline.js"), room = connect(options), notes = [];
let wake = () => {};
const note = (what, more) => {
  notes.push({ what, ...more });
  wake();
};
room.on("message", (message) => note("message", { data: message.toBase64() }));
room.on("status", (status, why) => {
  if (status === "connected") note("connected", { node: options.nodes.indexOf(room.node) });
  if (status === "closed") note("closed", { code: why.code, reason: why.reason });
});
room.on("moved", ({ node }) => note("connected", { node: options.nodes.indexOf(node) }));
room.on("gap", () => note("gap"));
room.on("lost", () => note("lost"));
const take = async () => {
  while (!notes.length) await new Promise((resolve) => wake = resolve);
  return notes.splice(0);
};
(globalThis.players ??= {})[id] = { room, take };
