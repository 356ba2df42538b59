import { setTimeout as sleep } from "node:timers/promises";
import { isTimeUp, shipOf } from "../server/state.ts";
import { Bot } from "./bot.mjs";

const LEADERBOARD_TIMEOUT_MS = Number(process.env.LEADERBOARD_TIMEOUT_MS ?? 60_000);

/** @param {string} group @param {any[]} games */
export const playersOf = (group, games) => games.map((game, n) => new Shooter(`${group}-shooter${n}`, game));

/** Plays the shooter's matches, and checks that the leaderboard counts each result once. It shows eight players, so use no more. */
class Shooter extends Bot {
  #game;
  #arena;
  /** The results that the player has seen. */
  #seen = { matches: 0, kills: 0 };
  /** The matches that closed before their result, which may or may not count. */
  #abandoned = 0;

  /** @param {string} name @param {any} game */
  constructor(name, game) {
    super(name);
    this.#game = game;
  }

  /** Sends an input, and waits until the match has gone on. */
  async call() {
    this.#arena ??= this.watch("arena", await this.timed(this.#game.arena.match(), "search"));
    const arena = this.#arena, { tick } = arena.state;
    if (!isTimeUp(arena.state)) arena.steer({ x: Math.cos(tick / 40), y: Math.sin(tick / 40), aim: Math.sin(tick / 9) * 3, fire: true });
    await this.timed(until(arena, (state) => state.over || state.tick !== tick));
    if (!arena.state.over) return;

    const ship = shipOf(arena.state, this.#game.user);
    if (ship) this.#seen = { matches: this.#seen.matches + 1, kills: this.#seen.kills + ship.kills };
    this.#arena = undefined;
    void arena.close();
  }

  leave() {
    if (this.#arena) this.#abandoned++;
    void this.#arena?.close();
    this.#arena = undefined;
  }

  /** Finishes the match, and compares all results so far with the leaderboard. */
  audit() {
    return this.enqueue(async () => {
      try {
        while (this.#arena || this.#seen.matches === 0) await this.call();
        this.#compare(await this.#readRow());
      } catch (error) {
        this.report(`unreadable: leaderboard: ${error.message}`);
      }
    });
  }

  async #readRow() {
    const board = this.#game.leaderboard();
    const rowOf = (rows) => rows.find(({ user }) => user === this.#game.user) ?? { matches: 0, kills: 0 };
    const hasAll = board.joined.then(() => until(board, (rows) => rowOf(rows).matches >= this.#seen.matches));
    await Promise.race([hasAll, sleep(LEADERBOARD_TIMEOUT_MS)]); // results arrive as posts
    const row = rowOf(board.state);
    void board.close();
    return row;
  }

  /** @param {{ matches: number, kills: number }} row */
  #compare({ matches, kills }) {
    const seen = this.#seen;
    const text = `the leaderboard has ${matches} matches and ${kills} kills, and the player saw ${seen.matches} and ${seen.kills}`;
    const hasExtraKills = matches === seen.matches && kills > seen.kills;
    if (matches < seen.matches || kills < seen.kills) this.report(`lost: ${text}`);
    else if (matches > seen.matches + this.#abandoned || hasExtraKills) this.report(`duplicated: ${text}`);
  }
}

/** Resolves once a room's view passes a check, and rejects if the room closes first. @param {any} room @param {(state: any) => boolean} check */
function until(room, check) {
  const { promise, resolve, reject } = Promise.withResolvers();
  const look = () => {
    if (check(room.state)) resolve(undefined);
    else if (room.status === "closed") reject(room.error ?? new Error("the room has closed"));
  };
  const unsubscribe = room.subscribe(look);
  look();
  return promise.finally(unsubscribe);
}
