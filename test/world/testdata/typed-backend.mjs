// A typed game like the tutorial's: a lobby creates each match with a post. typed-players.mjs plays it.

import { Room, call, caller, serve } from "../../../sdk/js/rooms/server/rooms.js";
import { options } from "./config.mjs";

class Match extends Room {
  static optimistic = true;
  state = { moves: 0 };

  create() {}

  view() {
    return this.state;
  }

  /** Returns the name of the backend, which is its region. */
  move = call(() => {
    this.state.moves++;
    return options.name;
  });
}

class Lobby extends Room {
  state = { matches: 0 };

  find = call(() => {
    const id = `m${++this.state.matches}`;
    this.post(Match, id, { region: caller().region }).create();
    return id;
  });
}

await serve({ lobby: Lobby, match: Match }, options).ready;
console.log("attached");
