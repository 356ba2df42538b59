import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Bot } from "./bot.mjs";

/** Rooms do not return to a region after a failover, but new ones start there. */
const CALLS_PER_ROOM = 100;
const READ_ATTEMPTS = 3, JOIN_TIMEOUT_MS = 60_000;

/** Appends unique IDs to a series of ledger rooms. */
export class Writer extends Bot {
  #game;
  #room;
  /** For each room: the IDs that were sent, the index of each acknowledged one, and the loads of the room that ran them. */
  #records = [];

  constructor(name, game) {
    super(name);
    this.#game = game;
  }

  async call() {
    if (this.#records.at(-1)?.sent.size === CALLS_PER_ROOM) await this.leave();
    if (!this.#room) {
      this.#room = this.watch("ledger", this.#game.ledger(`${this.name}-${randomUUID().slice(0, 8)}`));
      await this.timed(this.#room.joined, "join");
      this.#records.push({ room: this.#room.id, sent: new Set(), indexes: new Map(), loads: new Set() });
    }
    const { sent, indexes, loads } = this.#records.at(-1), id = `call-${sent.size}`;
    sent.add(id);
    const { index, load } = await this.timed(this.#room.add(id));
    indexes.set(id, index);
    loads.add(load);
  }

  leave() {
    void this.#room?.close();
    this.#room = undefined;
  }

  /** Compares all rooms so far with the store, while the bot continues in a new one. Returns the number of acknowledged calls in them. */
  async audit(unloadMs) {
    const records = await this.enqueue(() => {
      this.leave();
      return [...this.#records];
    });
    await Promise.all(records.map(async (record) => {
      try {
        this.#compare(record, await this.#reload(record, unloadMs));
      } catch (error) {
        this.report(`unreadable: ledger:${record.room}: ${error.message}`);
      }
    }));
    return records.reduce((sum, { indexes }) => sum + indexes.size, 0);
  }

  /** Returns a room's entries. A backend's memory may have calls that the store has lost, so a load that ran any of them does not count. */
  async #reload({ room: id, loads }, unloadMs) {
    for (let attempt = 1; ; attempt++) {
      const room = this.#game.ledger(id);
      const timeout = sleep(JOIN_TIMEOUT_MS).then(() => Promise.reject(new Error(`still waiting (${room.waiting})`))); // a time limit
      const { entries, load } = await Promise.race([room.joined, timeout]).finally(() => room.close());
      if (!loads.has(load)) return entries;
      if (attempt === READ_ATTEMPTS) throw new Error("the room was never unloaded");
      await sleep(unloadMs); // polling would keep the room loaded
    }
  }

  #compare({ room, sent, indexes }, entries) {
    for (const id of new Set([...sent, ...entries])) {
      const count = entries.filter((entry) => entry === id).length, call = `${id} of ledger:${room}`;
      if (!sent.has(id)) this.report(`never sent: ${call}`);
      else if (count > 1) this.report(`duplicated: ${call}`);
      else if (!indexes.has(id)) continue; // a call without a reply may or may not have run
      else if (count === 0) this.report(`lost: ${call}`);
      else if (entries[indexes.get(id)] !== id) this.report(`reordered: ${call}`);
    }
  }
}
