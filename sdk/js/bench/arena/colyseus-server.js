// Colyseus 0.18. The high scores are in a file, which serves one process; more would need a database.

import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { importPeer } from "../rooms-shared.js";
import { PELLETS, RATE, SEATS, addScore, eat, move, newBlob, spot } from "./rules.js";

const { Room } = await importPeer("@colyseus/core");
const { schema, t } = await importPeer("@colyseus/schema");

const Input = schema({ dx: t.int8(), dy: t.int8() }, "Input");
export const Pellet = schema({ x: t.uint16(), y: t.uint16() }, "Pellet");
export const Blob = schema({ name: t.string(), mass: t.uint16(), x: t.uint16(), y: t.uint16() }, "Blob");
const World = schema({ tick: t.uint32().default(0), blobs: t.map(Blob), pellets: t.array(Pellet) }, "World");

const FILE = `${process.env.STORE_DIR}/scores.json`;
let top = existsSync(FILE) ? JSON.parse(readFileSync(FILE, "utf8")) : [];
/** @param {import("./rules.js").Score} score */
function report(score) {
  top = addScore(top, score);
  writeFileSync(`${FILE}.new`, JSON.stringify(top), { flush: true });
  renameSync(`${FILE}.new`, FILE);
}

export class Arena extends Room {
  maxClients = SEATS;
  patchRate = 1000 / RATE;
  state = new World();
  inputs = this.defineInput(Input, { bufferMaxSize: 4, sanitize: { dx: [-100, 100], dy: [-100, 100] } });
  messages = { scores: () => top };

  onCreate() {
    for (let i = 0; i < PELLETS; i++) this.state.pellets.push(new Pellet(spot()));
    this.setFixedTimestep(() => this.tick(), RATE);
  }
  /** @param {any} client @param {{ nickname: unknown }} options */
  onJoin(client, { nickname }) {
    this.state.blobs.set(client.sessionId, new Blob(newBlob(String(nickname))));
  }
  /** @param {any} client */
  onDrop(client) {
    this.allowReconnection(client, 10);
  }
  /** @param {any} client */
  onLeave(client) {
    const { name, mass } = this.state.blobs.get(client.sessionId);
    this.state.blobs.delete(client.sessionId);
    report({ name, mass });
  }
  tick() {
    const { blobs, pellets } = this.state;
    for (const [id, blob] of blobs) {
      const input = this.inputs.get(id).next();
      if (input) move(blob, input);
    }
    eat([...blobs.values()], [...pellets], report);
    this.state.tick++;
  }
}

export const rooms = { arena: Arena };
