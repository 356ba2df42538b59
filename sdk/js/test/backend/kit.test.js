import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CloseError, fetchRoom } from "../../backend/backend.js";
import { startApp } from "../../backend/testing.js";
import { BINARY, until } from "../node.js";

process.env.TRUNKLINE = BINARY;

const LONG_TIMEOUT = { timeout: 30_000 };

/** Returns the handlers of a counter, which write their names into `calls`. */
function counter(calls = []) {
  const record = (name) => (_, session) => void calls.push(session ? `${name} ${session.user}` : name);
  return {
    ...Object.fromEntries(["join", "leave", "disconnect", "reconnect", "release"].map((name) => [name, record(name)])),
    load: (room) => room.data = Number(room.saved ?? 0),
    save(room) {
      if (room.data > 100) calls.push("save above 100");
      return String(room.data);
    },
    message(room, session, message) {
      room.data += Number(message);
      room.broadcast(String(room.data));
    },
  };
}

/** Stands for a test's context, so that a test can look at another one's end. */
function fakeContext(t) {
  const context = { passed: true, printed: "", after: (hook) => context.end = hook, diagnostic: (line) => context.printed += line + "\n" };
  t.after(() => context.end().catch(() => {}));
  return context;
}

describe("the test kit", { concurrency: 4 }, () => {
  test("each step waits for its handler", async (t) => {
    const calls = [], app = await startApp(t, { ...counter(calls), save: undefined }, LONG_TIMEOUT);
    const ann = await app.join("room", "ann"), bob = await app.join("room", "bob");
    assert.deepEqual(calls.splice(0), ["join ann", "join bob"]);
    await ann.drop();
    assert.deepEqual(calls.splice(0), ["disconnect ann"]);
    await assert.rejects(ann.send("1"), /'ann' is dropped/);
    ann.post("10");
    await bob.send("1");
    await ann.reconnect();
    assert.deepEqual(calls.splice(0), ["reconnect ann"]);
    await ann.next("11");
    assert.deepEqual(ann.received, ["1", "11"]);
    await bob.leave();
    assert.deepEqual(calls, ["leave bob"]);
  });

  test("a crash calls no handler, and loses what was not committed", async (t) => {
    const calls = [], context = fakeContext(t), app = await startApp(context, counter(calls), { ...LONG_TIMEOUT, saveEvery: 600_000 });
    const ann = await app.join("room", "ann"), bob = await app.join("room", "bob");
    await ann.send("1");
    await bob.drop();
    ann.post("10");
    await ann.next("11");
    ann.post("100", { unreliable: true });
    await ann.next("111");
    calls.length = 0;
    await app.crash();
    assert.deepEqual(calls, ["join ann"]);
    assert.equal(await ann.next(), "11"); // only the reliable message comes again
    await bob.reconnect();
    assert.deepEqual(calls.splice(0), ["join ann", "join bob"]);
    await context.end();
    assert.deepEqual(calls, ["release", "release"]);
    assert.equal(context.printed, "");
    await assert.rejects(app.join("room", "eve"), /the test has ended/);
  });

  test("the node blames no handler for many crashes in a row", async (t) => {
    const app = await startApp(t, counter(), LONG_TIMEOUT), ann = await app.join("room", "ann");
    for (let i = 0; i < 7; i++) await app.crash();
    await ann.send("1");
    assert.equal(await ann.next(), "1");
  });

  test("apps share no rooms", async (t) => {
    const apps = await Promise.all([startApp(t, counter(), LONG_TIMEOUT), startApp(t, counter(), LONG_TIMEOUT)]);
    await apps[0].do("room", (room) => room.data = 5);
    await Promise.all(apps.map((app) => app.crash()));
    assert.deepEqual(await Promise.all(apps.map((app) => app.do("room", (room) => room.data))), [5, 0]);
  });

  test("an alarm fires on demand, also in a room that no backend has", async (t) => {
    const alarm = (room) => ++room.data === 2 ? room.delete() : room.setAlarm(Date.now() + 3_600_000);
    const app = await startApp(t, { ...counter(), alarm }, LONG_TIMEOUT);
    await assert.rejects(app.fireAlarm("room"), /room 'room' has none/);
    await app.do("room", (room) => room.setAlarm(Date.now() + 3_600_000));
    await app.do("room", (room) => room.release());
    await app.fireAlarm("room");
    await app.crash();
    assert.equal(await app.do("room", (room) => room.data), 1);
    const ann = await app.join("room", "ann");
    await app.fireAlarm("room");
    assert.equal((await ann.closed()).code, 4000);
  });

  test("requests come from a user, the server or another room", async (t) => {
    const app = await startApp(t, (access) => ({
      create: (room, user, data) => room.data = `${user} ${data}`,
      async request(room, request, caller) {
        if (request.url.endsWith("/forward")) return fetchRoom(access, "other", "/");
        return Response.json([room.data, caller.server ? "server" : caller.user, new URL(request.url).search, await request.text()]);
      },
    }), LONG_TIMEOUT);
    const id = await app.create("ann", "chess"), json = async (...args) => (await app.request(...args)).json();
    assert.deepEqual(await json(id, "/?a=1", { method: "POST", body: "e4", user: "bob" }), ["ann chess", "bob", "?a=1", "e4"]);
    assert.deepEqual(await json(id, "/forward"), [" ", "server", "", ""]);
  });

  test("messages are text, JSON or bytes of any size", async (t) => {
    const echo = { message: (room, session, message) => session.send(message) };
    const json = await (await startApp(t, echo, { ...LONG_TIMEOUT, messages: "json" })).join("room", "ann");
    for (const turn of [1, 2, 3, 4]) json.post({ turn });
    assert.deepEqual(await json.next(({ turn }) => turn > 1), { turn: 2 });
    assert.deepEqual(await json.next(/3/), { turn: 3 });
    assert.deepEqual(await json.next({ turn: 4 }), { turn: 4 });
    const bytes = await (await startApp(t, echo, { ...LONG_TIMEOUT, messages: "bytes" })).join("room", "ann");
    for (const message of [Buffer.alloc(0), Buffer.alloc(100_000, "\xfe\x00\x01", "latin1")]) {
      await bytes.send(message);
      assert.deepEqual(await bytes.next(), message);
    }
  });

  test("a refusal or a close is no failure", async (t) => {
    const app = await startApp(t, {
      join(room, session) {
        if (session.info.data?.code) throw new CloseError(session.info.data.code, "Full");
      },
      message() {
        throw new CloseError(4601, "Cheat");
      },
    }, LONG_TIMEOUT);
    for (const code of [4100, 4600]) await assert.rejects(app.join("room", { user: "eve", data: { code } }), { code, message: "Full" });
    const eve = await app.join("room", "eve");
    await eve.send("x");
    assert.equal((await eve.closed()).code, 4601);
    await assert.rejects(eve.next(), /closed with code 4601 'Cheat'/);
  });

  test("a join that closes its session is a refusal", async (t) => {
    const app = await startApp(t, { join: (room, session) => session.close(4600, "Full") }, LONG_TIMEOUT);
    for (let i = 0; i < 30; i++) await assert.rejects(app.join(`room ${i}`, "eve"), { code: 4600 });
  });

  test("closed waits for the handler leave", async (t) => {
    const calls = [], leave = () => sleep(100).then(() => calls.push("leave"));
    const app = await startApp(t, { message: (room, session) => session.close(4600), leave }, LONG_TIMEOUT), eve = await app.join("room", "eve");
    eve.post("x");
    await eve.closed();
    assert.deepEqual(calls, ["leave"]);
  });

  test("handlers may be the methods of a class", async (t) => {
    class Greeter {
      #greeting = "hello";
      message(room, session) {
        session.send(this.#greeting);
      }
    }
    const ann = await (await startApp(t, new Greeter(), LONG_TIMEOUT)).join("room", "ann");
    await ann.send("hi");
    assert.equal(await ann.next(), "hello");
  });

  test("an exception ends the current wait, and the test", async (t) => {
    const context = fakeContext(t), cause = new Error("broken");
    const app = await startApp(context, { join: () => Promise.reject(cause) }, LONG_TIMEOUT);
    await assert.rejects(app.join("room", "ann"), { message: "exception in join of room 'room': broken", cause });
    await assert.rejects(context.end(), { cause });
    assert.match(context.printed, /'ann' in room 'room':/);
  });

  test("a test can expect an exception", async (t) => {
    const message = (room, session, text) => session.send(String(room.data += JSON.parse(text)));
    const allowing = await startApp(t, { ...counter(), message }, { ...LONG_TIMEOUT, allowFailures: true });
    const continuing = await startApp(t, { ...counter(), message, error: () => "continue" }, LONG_TIMEOUT);
    for (const app of [allowing, continuing]) {
      const ann = await app.join("room", "ann");
      await ann.send("not json");
      await ann.send("2");
      assert.equal(await ann.next(), "2");
    }
    assert.deepEqual(allowing.failures.map(({ handler, error }) => [handler, error.name]), [["message", "SyntaxError"]]);
    assert.deepEqual(continuing.failures, []);
  });

  test("a wait times out, and the transcript is short and has no control characters", async (t) => {
    const join = (room, session) => Array.from({ length: 100 }, (_, i) => session.send(`\x1b[2J${i}`));
    const context = fakeContext(t), app = await startApp(context, { join }, { timeout: 40_000 }), ann = await app.join("room", "ann");

    // The kit times its waits with this function, which no fake timers replace. No other test has this timeout.
    const { waitAsync } = Atomics;
    t.mock.method(Atomics, "waitAsync", (cell, index, value, ms) => waitAsync(cell, index, value, ms === 40_000 ? 1 : ms));
    await until(() => ann.received.length === 100);
    await assert.rejects(ann.next("never"), { message: "timed out after 40000 ms waiting for a message like 'never' to 'ann'" });
    context.passed = false;
    await context.end();
    assert.match(context.printed, /\(51 earlier lines\).*received '\\x1B\[2J99'/s);
  });

  test("wrong arguments are named", async (t) => {
    await assert.rejects(startApp(counter()), /missing test context/);
    await assert.rejects(startApp(t), /missing handlers/);
    await assert.rejects(startApp(t, { onJoin() {} }), /unknown handler onJoin/);
    await assert.rejects(startApp(t, {}, { timeOut: 1 }), /unknown option timeOut/);
    await assert.rejects(startApp(t, {}, { messages: "xml" }), /invalid messages xml/);
    await assert.rejects((await startApp(t, {}, LONG_TIMEOUT)).join("room"), /missing user/);
  });
});
