// The game for the JavaScript SDK. game_test.go is its twin, and explains the moves and the content.

import { CloseError } from "../../../sdk/js/backend/backend.js";
/** @import { Handlers, Room } from "../../../sdk/js/backend/backend.js" */

/** @typedef {{ Handlers: string[] | null }} Bug */
/** @typedef {{ ID: string, To: string, Via: string, Due: number }} Move */
/** @typedef {{ Waiting: Move[], Effects: Record<string, number[]>, LongestTick: number }} Content */

const TICK_MS = 10_000, DO_MS = 7000;

/** Returns the handlers of one release. A lobby has the handlers of an arena, but never the bug. @param {Bug} bug @param {() => void} onHit */
export function game(bug, onHit) {
  const { postFailed, ...faulty } = rules(bug.Handlers ?? [], onHit);
  const sound = rules([], onHit);
  delete sound.postFailed;
  return { kinds: { wallet: { ...faulty, postFailed }, arena: faulty, match: faulty, farm: faulty, scores: faulty, lobby: sound } };
}

/**
 * Returns the handlers of a room. Each one does all its work before it throws, so that the backend has something to undo.
 * @param {string[]} throwing @param {() => void} onHit @returns {Handlers<Content>}
 */
function rules(throwing, onHit) {
  /** @param {string} handler */
  function fail(handler) {
    if (!throwing.includes(handler)) return;
    if (handler === throwing[0]) onHit();
    throw new Error("the bug of this release");
  }

  /** @param {Room<Content>} room @param {Move} move */
  function play(room, move) {
    record(room, "played", move.ID);
    room.data.Waiting.push(move);

    postWaiting(room, "");
    setAlarm(room);
    if (move.Via === "do") doLater(room);
  }

  /** @param {Room<Content>} room @param {number} elapsed */
  function tick(room, elapsed) {
    room.data.LongestTick = Math.max(room.data.LongestTick, Math.round(elapsed));
    postWaiting(room, "tick");
    fail("tick");
  }

  /** @param {Room<Content>} room */
  function doLater(room) {
    setTimeout(() => room.do(() => {
      postWaiting(room, "do");
      fail("do");
    }), DO_MS);
  }

  return {
    create(room, _, data) {
      room.data = emptyContent();
      play(room, JSON.parse(String(data)));
      fail("create");
    },
    load(room) {
      room.data = room.saved ? JSON.parse(String(room.saved)) : emptyContent();
      if (room.name === "arena" || room.name === "lobby:east") {
        room.every(TICK_MS, (elapsed) => tick(room, elapsed));
        doLater(room);
      }
      fail("load");
    },
    save(room) {
      fail("save");
      return JSON.stringify(room.data);
    },
    join: () => fail("join"),
    leave: () => fail("leave"),
    disconnect: () => fail("disconnect"),
    reconnect: () => fail("reconnect"),
    rejoined: () => fail("rejoined"),
    release: () => fail("release"),
    message(room, _, data) {
      play(room, JSON.parse(String(data)));
      fail("message");
    },
    async request(room, request) {
      if (request.method === "POST") {
        play(room, /** @type {Move} */ (await request.json()));
        if (room.kind === "farm" || room.kind === "wallet") room.release();
      }

      fail("request");
      return Response.json(room.data);
    },
    alarm(room) {
      postWaiting(room, "alarm");
      setAlarm(room);

      if (room.kind === "match") room.delete();
      if (room.kind === "farm") room.release();
      fail("alarm");
    },
    post(room, data) {
      if (room.name === "wallet:closed") throw new CloseError(4600, "This wallet is closed");
      record(room, "received", String(data));
      fail("post");
    },
    postFailed(room, { data, reason }) {
      if (reason !== "unreachable") record(room, "refunded", String(data));
      fail("postFailed");
    },
    ...throwing.includes("error") && { error: () => fail("error") },
  };
}

/** @returns {Content} */
const emptyContent = () => ({ Waiting: [], Effects: {}, LongestTick: 0 });

/** @param {Room<Content>} room @param {string} effect @param {string} id */
function record(room, effect, id) {
  room.data.Effects[`${effect} ${id}`] ??= [];
  room.data.Effects[`${effect} ${id}`].push(Date.now());
}

/** Makes the posts that are left to a handler, and are due. @param {Room<Content>} room @param {string} via */
function postWaiting(room, via) {
  const due = room.data.Waiting.filter((move) => move.Via === via && move.Due <= Date.now());
  for (const move of due) {
    room.post(move.To, move.ID);
    record(room, "posted", move.ID);
  }
  room.data.Waiting = room.data.Waiting.filter((move) => !due.includes(move));
}

/** Sets the alarm for the first move that waits for one, unless the room has an alarm. @param {Room<Content>} room */
function setAlarm(room) {
  const first = room.data.Waiting.find((move) => move.Via === "alarm");
  if (first && !room.alarm) room.setAlarm(first.Due);
}
