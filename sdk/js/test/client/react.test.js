import assert from "node:assert/strict";
import { test } from "node:test";
import { Activity, StrictMode, act, createElement, useEffect, useRef } from "react";
import { createRoot } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { useRoom } from "../../client/react.js";
import { ACK, GAP, HEARTBEAT } from "../../codec.js";
import { APP, FakeNode, text } from "../fake.js";

// The components render no elements, so React needs no more of a DOM than this.
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true, window: { HTMLIFrameElement: class {} } });
const container = () => ({ nodeType: 1, tagName: "DIV", addEventListener() {}, ownerDocument: { addEventListener() {} } });

const tokenOf = (sub) => `head.${Buffer.from(JSON.stringify({ sub })).toString("base64url")}.signature`;

function Greeter({ send }) {
  const greeted = useRef(false);
  useEffect(() => {
    if (!greeted.current) send("hello");
    greeted.current = true;
  }, [send]);
}

/** Returns a root under StrictMode. Its component passes a new array and a new token function at each render. */
function newView(t) {
  const node = new FakeNode(), root = createRoot(container());
  const view = { sockets: node.sockets, unmount: () => act(async () => root.unmount()) };
  function Player({ greets, ...options }) {
    view.hook = useRoom({ nodes: ["http://one"], app: APP, room: "lobby", token: () => tokenOf("Zoë"), WebSocket: node.WebSocket, ...options });
    return greets && createElement(Greeter, view.hook);
  }
  view.render = (options, mode = "visible") =>
    act(async () => root.render(createElement(StrictMode, null, createElement(Activity, { mode }, createElement(Player, options)))));
  view.join = () => act(() => node.sockets.at(-1).join());
  t.after(view.unmount);
  return view;
}

test("under StrictMode, a component has one session, which gets a child's first message and ends with the component", async (t) => {
  const view = newView(t), received = [];
  await view.render({ greets: true, onMessage: (message) => received.push(String(message)) });
  assert.equal(view.hook.status, "connecting");
  await view.join();
  const [socket] = view.sockets;
  socket.message(1, "welcome");
  assert.deepEqual([view.hook.status, view.hook.user, received], ["connected", "Zoë", ["welcome"]]);
  assert.deepEqual(socket.frames.map(({ payload }) => text(payload)), ["hello"]);

  await view.unmount();
  socket.message(2, "too late");
  assert.ok(!socket.closed, "the client waits for the acknowledgement");
  socket.say({ type: ACK, seq: 1 });
  assert.deepEqual([view.sockets.length, socket.closed, received], [1, true, ["welcome"]]);
});

test("new callbacks and equal arrays keep the session, and the newest callbacks run", async (t) => {
  const view = newView(t), calls = [];
  await view.render({ onMessage: () => calls.push("old") });
  await view.join();
  await view.render({ nickname: undefined, onMessage: () => calls.push("new"), onGap: () => calls.push("gap") });
  view.sockets[0].message(1, "a");
  view.sockets[0].say({ type: GAP, index: 2, seq: 5 });
  assert.deepEqual([view.sockets.length, calls], [1, ["new", "gap"]]);
});

test("a list of nodes that grows in place keeps the session", async (t) => {
  const view = newView(t), nodes = ["http://one"];
  await view.render({ nodes });
  nodes.push("http://two");
  await view.render({ nodes });
  assert.equal(view.sockets.length, 1);
});

test("a changed option leaves the room and joins anew, with the same send", async (t) => {
  const view = newView(t), warn = t.mock.method(console, "warn", () => {});
  await view.render({ room: null });
  const { send, status } = view.hook;
  assert.deepEqual([status, send("dropped"), warn.mock.callCount(), view.sockets], ["closed", 0, 1, []]);
  await view.render({ room: "first" });
  await view.join();
  await view.render({ room: "second", greets: true });
  assert.deepEqual([view.hook.status, view.hook.send, view.sockets[0].closed], ["connecting", send, true]);
  assert.equal(text((await view.join()).name), "second");
  assert.equal(text((await view.sockets[1].frame()).payload), "hello");
  view.sockets[1].say({ type: ACK, seq: 1 });
});

test("the hook tells why a room waits or has closed", async (t) => {
  const view = newView(t);
  await view.render();
  await view.join();
  await act(async () => view.sockets[0].say({ type: HEARTBEAT, size: 1 }));
  assert.equal(view.hook.waiting, "no-backend");
  await act(async () => view.sockets[0].end(4403, "Banned"));
  assert.deepEqual([view.hook.status, view.hook.why.reason, view.hook.waiting], ["closed", "Banned", undefined]);
});

test("a hidden component leaves, and joins again when it is shown", async (t) => {
  const view = newView(t);
  await view.render();
  await view.join();
  await view.render({}, "hidden");
  assert.ok(view.sockets[0].closed);
  await view.render();
  assert.deepEqual([view.hook.status, view.sockets.length], ["connecting", 2]);
});

test("rendering on a server connects nothing", async () => {
  const { WebSocket, sockets } = new FakeNode();
  const Player = () => useRoom({ nodes: "http://one", app: APP, room: "lobby", token: "t", WebSocket }).status;
  assert.equal(renderToString(createElement(Player)), "connecting");
  await new Promise(setImmediate);
  assert.deepEqual(sockets, []);
});
