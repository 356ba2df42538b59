import { randomUUID } from "node:crypto";
import { Room, call } from "@trunkline/rooms";
import { z } from "zod";

/** Records every call that it runs. The starter's moves cannot show a duplicate, because a match refuses a move that it already has. */
export class Ledger extends Room {
  state = { entries: [] as string[] };
  /** Not saved, so it changes whenever the room is loaded from the store. */
  #load = randomUUID();

  view() { return { entries: this.state.entries, load: this.#load }; }

  add = call(z.string(), (id) => {
    this.state.entries.push(id);
    return { index: this.state.entries.length - 1, load: this.#load };
  });
}
