// Answers the checks of `trunkline rollout`: a ping, a sample of the stored rooms, the test or the dry run of one room, and the list of
// recent failures. wire/check.go describes the frames, and sdk/checks.go is the twin of this file.

import { randomInt } from "node:crypto";
import { CHECK_SCAN, CHECK_STORE } from "../commit/scan.js";
import { TRACE } from "../tunnel/bodies.js";
import { listRooms, readRoom } from "../store/inspect.js";
import { encodeDryRun, encodeFailures } from "./failure-bodies.js";
import { Rehearsal } from "./rehearsal.js";
import { handlerNumber } from "../handlers.js";
/** @import { Frame } from "../codec.js" */
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "../router.js" */
/** @import { Tunnel } from "../tunnel/tunnel.js" */
/** @import { TracedHandler } from "../handlers.js" */

/** @typedef {{ code: number, user?: Buffer }} Answer the outcome and the body */

/** The kinds of the Trace frames in which the node asks for a rollout's check, and the backend answers. */
export const ASK_CHECK = 32;
const CHECKED = 33;
const PING = 1, SAMPLE = 2, ROOM = 3, DRY_RUN = 4, FAILURES = 5, DRY_RUN_OF_RUNNING = 6;
const PING_DRY_RUNS = 1;
const NOTHING = 0, RUNNING = 1, STORED = 2, LEAVING = 3, UNREADABLE = 4;
const OUTCOMES_OF_COPIES = { stored: STORED, refused: 5, hindered: 6 };

const MAX_SAMPLE = 64, SAMPLES_PER_KIND = 8;
/** The search for a sample of the stored rooms ends after it has read this many, or after this time. */
const MAX_SAMPLE_READS = 500, MAX_SAMPLE_MS = 5000;

/** @param {Router} router @param {Tunnel} tunnel @param {Required<Frame>} question */
export function answerCheck(router, tunnel, { code: check, room: id, index, user }) {
  const send = (/** @type {Answer} */ answer) => tunnel.send({ type: TRACE, size: CHECKED, room: id, index, ...answer });
  const unreadable = (/** @type {unknown} */ error) => {
    router.log.warn("trunkline: cannot read the store for a rollout's check:", error);
    return { code: UNREADABLE };
  };

  const room = router.rooms.get(id);
  if (check === PING) send({ code: NOTHING, user: Buffer.of(PING_DRY_RUNS) });
  else if (check === SAMPLE) void sampleStore(router).catch(unreadable).then(send);
  else if (check === ROOM && room) room.enqueue(async () => send(await saveRunning(room, router)));
  else if (check === ROOM) void rehearse(router, tunnel, id).catch(unreadable).then(send);
  else if (check === CHECK_STORE && router.scanner) send(router.scanner.describe());
  else if (check === CHECK_SCAN && router.scanner) void router.scanner.scan(router.app, id).then(send);
  else if (check === DRY_RUN || check === DRY_RUN_OF_RUNNING) void dryRun(router, tunnel, id, check !== DRY_RUN).catch(unreadable).then(send);
  else if (check === FAILURES) send(listFailures(router, Buffer.from(user)));
}

/** @param {Router} router @param {Buffer} question @returns {Answer} */
function listFailures({ failureLog }, question) {
  const after = question.length < 8 ? 0 : Number(question.readBigUInt64BE());
  return { code: NOTHING, user: encodeFailures(failureLog.after(after)) };
}

/** @param {TracedHandler | undefined} failed @param {string} name */
function encodeRoom(failed, name) {
  const handler = Buffer.alloc(2);
  handler.writeUInt16BE(failed ? handlerNumber(failed) : 0);
  return Buffer.concat([handler, Buffer.from(name)]);
}

/**
 * Saves and commits a running room for a rollout's check, in one of its tasks. The answer is RUNNING, and names the handler `save` if
 * that has failed, or it is LEAVING if the room no longer runs handlers.
 * @param {RoomState} room @param {Router} router @returns {Promise<Answer>}
 */
async function saveRunning(room, router) {
  if (!room.runsHandlers) return { code: LEAVING };

  try {
    room.stored?.requireWrite();
    await room.save();
    return { code: RUNNING, user: encodeRoom(undefined, room.name) };
  } catch (error) {
    router.log.error(`trunkline: cannot save room ${room.label} for a rollout's check:`, error);
    if (room.stored?.abandoned) room.release(); // the room could never commit again
    return { code: RUNNING, user: encodeRoom("save", room.name) };
  }
}

/**
 * Answers with the IDs of up to MAX_SAMPLE randomly chosen stored rooms, at most SAMPLES_PER_KIND of each kind, or with NOTHING if there
 * is no store. It skips deleted and unreadable rooms, and stops after MAX_SAMPLE_READS reads or MAX_SAMPLE_MS. It never writes.
 * @param {Router} router @returns {Promise<Answer>}
 */
async function sampleStore({ bucket }) {
  if (!bucket) return { code: NOTHING };

  const ids = await listRooms(bucket), deadline = performance.now() + MAX_SAMPLE_MS;
  /** @type {Map<string | undefined, number>} */
  const perKind = new Map();
  const sample = [];

  for (let reads = 0; ids.length && reads < MAX_SAMPLE_READS && sample.length < MAX_SAMPLE && performance.now() < deadline; reads++) {
    const [id] = ids.splice(randomInt(ids.length), 1);
    const room = await readRoom(bucket, id).catch(() => undefined), count = perKind.get(room?.kind) ?? 0;
    if (!room?.content || count === SAMPLES_PER_KIND) continue;
    perKind.set(room.kind, count + 1);
    sample.push(encodeID(id));
  }
  return { code: STORED, user: Buffer.concat(sample) };
}

/** @param {string} id in base 36 */
function encodeID(id) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE([...id].reduce((number, digit) => 36n * number + BigInt(parseInt(digit, 36)), 0n));
  return bytes;
}

/**
 * Reads a stored room, runs a copy of it in a Rehearsal, and returns the outcome for a rollout's check. It returns NOTHING if the store
 * has no content for the room, and LEAVING if this backend still has the room's handlers. The real room's load waits for the copy.
 * @param {Router} router @param {Tunnel} tunnel @param {bigint} id @returns {Promise<Answer>}
 */
async function rehearse(router, tunnel, id) {
  const stored = router.bucket && await readRoom(router.bucket, id.toString(36));
  if (!stored?.content) return { code: NOTHING };
  if (router.hasHandlersOf(id)) return { code: LEAVING };

  const running = new Rehearsal(router, tunnel, id, stored).run();
  router.delayLoad(id, running); // an application may index its rooms by ID, so the real room must not load while its copy runs
  const { outcome, failed } = await running;
  return { code: OUTCOMES_OF_COPIES[outcome], user: encodeRoom(failed, stored.name ?? "") };
}

/**
 * Dry-runs a copy of a stored room. The handler `dryRun` declares that a copy may run next to the real room. Without it, the real room's
 * load waits for the copy, a room that is already here is not copied, and the copy of a running room does not tick.
 * @param {Router} router @param {Tunnel} tunnel @param {bigint} id @param {boolean} isRunning @returns {Promise<Answer>}
 */
async function dryRun(router, tunnel, id, isRunning) {
  const running = (/** @type {RoomState} */ room) => ({ code: RUNNING, user: encodeDryRun(room.name) });
  const before = router.rooms.get(id);
  if (before?.runsHandlers && !before.kind.has("dryRun")) return running(before);

  const stored = router.bucket && await readRoom(router.bucket, id.toString(36));
  if (!stored?.content) return { code: NOTHING };
  const isExclusive = !router.kinds.hasDryRun(stored), room = router.rooms.get(id);
  if (isExclusive && room?.canSend) return running(room);
  if (isExclusive && router.hasHandlersOf(id)) return { code: LEAVING };

  const copy = new Rehearsal(router, tunnel, id, stored).dryRun(!(isRunning && isExclusive));
  if (isExclusive) router.delayLoad(id, copy);
  const { outcome, failed, failures } = await copy;
  return { code: OUTCOMES_OF_COPIES[outcome], user: encodeDryRun(stored.name ?? "", failed, failures) };
}
