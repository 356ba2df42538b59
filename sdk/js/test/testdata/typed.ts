// It compiles beside the trading example. Each line that ends in a comment with "error:" must fail, with a message that has that text.

import { Room, call, caller, event, kick, refuse, serve, task } from "@trunkline/rooms";
import { type Handle, type View, connect, isRefusal, watchRoom } from "@trunkline/rooms/client";
import { useRoom } from "@trunkline/rooms/react";
import { connectServer } from "@trunkline/rooms/server";
import { startGame } from "@trunkline/rooms/testing";
import * as v from "valibot";
import { z } from "zod";
import { Bag, Guild } from "./rooms.ts";

class Table extends Room {
  static optimistic = true;
  state = { hands: {} as Record<string, number[]>, turn: 0 };
  played = event<{ card: number }>();
  ended = event();
  view() { return { hand: this.state.hands[this.user], turn: this.state.turn }; }
  play = call(v.object({ card: v.number() }), ({ card }) => card > 9 ? refuse("too-high") : { left: card });
  bet = call(z.string().transform(Number), async (amount) => amount + await this.ask(Bank).rate());
  pass = call(() => this.ended.send());
  seats() { return Object.keys(this.state.hands).length; }

  async mistakes() {
    this.post(Bag, "ann").offfered({}); // error: Did you mean 'offered'?
    this.post(Bag, "ann").answered("id", "yes"); // error: 'string' is not assignable to parameter of type 'boolean'
    this.post(Bag, "ann").answered("id"); // error: Expected 2 arguments
    this.post(Bag, "ann").offer({}); // error: NotAMethod
    this.post(Bag, "ann", { region: caller().region }).has("sword");
    this.post(Bag, "ann", { regoin: "syd" }); // error: No overload matches
    this.post(Guild).join(); // error: Property 'join' does not exist
    this.post(Bag, "ann").has("sword").valueOf(); // error: does not exist on type 'void'
    (await this.ask(Bag, "ann").has("sword")).toUpperCase(); // error: does not exist on type 'boolean'
    this.played.send({ card: "ace" }); // error: 'string' is not assignable to type 'number'
    this.alarmAt = new Date(); // error: 'Date' is not assignable to type 'number'
    this.online.push("eve"); // error: Property 'push' does not exist
  }
  wrong = call(z.object({ card: z.number() }), ({ crad }) => crad); // error: Property 'crad' does not exist
}

/** It and the table return each other's answers. */
class Bank extends Room {
  static optimistic = "a game's own static";
  rate() { return 2; }
  count = call(() => this.ask(Table, "1").seats());
}

class Clock extends Room {
  tick(elapsed: string) { return elapsed; }
}

const rooms = { bag: Bag, table: Table, bank: Bank, plain: { save: () => "" } };
serve(rooms);
serve({ clock: Clock }); // error: 'tick' are incompatible

const game = await connect<typeof rooms>(), bag = game.bag(game.user), table = game.table("1");
const id: string = await bag.offer({ to: "bob", give: "sword", want: "shield" });
const numbers: number[] = [(await table.play({ card: 1 })).left, await table.bet("2"), await game.bank().count(), (await table.joined).turn];
const view: View<Table> | undefined = table.state, nothing: null | undefined = game.bank().state;
await table.pass();
table.on("played", ({ card }) => card.toFixed());
console.log(id, numbers, view, nothing);

game.bgg("ann"); // error: Property 'bgg' does not exist
game.plain("1"); // error: Property 'plain' does not exist
game.bag(7); // error: 'number' is not assignable to parameter of type 'string'
await bag.ofer({}); // error: Did you mean 'offer'?
await bag.offered({}); // error: Property 'offered' does not exist
await bag.offer({ to: "bob", give: "sword" }); // error: Property 'want' is missing
await bag.offer(); // error: Expected 1 arguments
await bag.answer({ id, yes: "yes" }); // error: 'string' is not assignable to type 'boolean'
await table.bet(2); // error: 'number' is not assignable to parameter of type 'string'
await table.pass(1); // error: is not assignable to parameter of type 'undefined'
(await table.play({ card: 1 })).right.toFixed(); // error: Property 'right' does not exist
console.log(table.state?.hands); // error: Did you mean 'hand'?
console.log(bag.state.items); // error: possibly 'undefined'
bag.state?.items.push("gold"); // error: Property 'push' does not exist
table.on("plaid", () => {}); // error: '"plaid"' is not assignable
table.on("played", ({ suit }) => suit); // error: Property 'suit' does not exist

export function explain(error: unknown) {
  if (!isRefusal(error, bag.offer)) return false;
  if (error.code === "no-item" || error.code === "not-your-bag" || error.code === "outdated") return true;
  return error.code === "no-offer"; // error: have no overlap
}

export function useTurn() {
  const used = useRoom(game.table, "1");
  void used.play({ card: "ace" }); // error: 'string' is not assignable to type 'number'
  useRoom(game.table("1")); // error: is not assignable to parameter of type 'Entrance
  return used.state?.turn.toFixed();
}

declare function valueOf<T>(store: { subscribe: (run: (value: T) => void) => () => void }): T; // how Svelte types `$table`
valueOf(watchRoom(game.table, "1")).state?.turn.toFixed();
watchRoom(game.table).get().close(); // error: 'close' does not exist
valueOf(table).state?.turn.toFixed();
table.subscribe((room) => room.state?.turn.toFixed());
await new Promise<void>((resolve) => table.subscribe(resolve));
export const stub: Pick<typeof table, "subscribe"> = { subscribe: (listener: () => void) => listener };
export const inferredStub: Pick<typeof table, "subscribe"> = { subscribe: (listener) => () => listener() };

const kit = await startGame({ after() {} }, rooms);
(await kit.do("table", "1", (room) => room.state.turn)).toFixed();
await kit.as("ann").table("1").play({ crad: 1 }); // error: 'crad' does not exist
await kit.fireAlarm("tabel"); // error: '"tabel"' is not assignable

// Tasks, call options, claims and the server's client.
class Story extends Room {
  state = { text: "", coins: 0 };
  word = event<string>();
  tell = call(z.string(), (prompt) => this.narrate.start(prompt, { key: "answer" }), { rateLimit: { calls: 5, per: 1000 } });
  peek = call(() => this.state.text, { unsaved: true });
  ban = call(z.string(), (user) => caller<{ role: "mod" }>().claims.role === "mod" ? kick(user) : refuse("forbidden"));
  narrate = task({
    work: async (prompt: string, { signal, attempt }) => signal.aborted || attempt > 2 ? refuse("late") : { text: prompt },
    done: ({ text }, prompt) => { this.state.text = text + prompt; },
    failed: ({ code }, prompt) => this.word.send(code ?? prompt),
  });
  remind = task({ done: (user: string) => { this.remind.start(user, { delay: 1000 }); } });
  sweep = task({ done: () => { this.sweep.start(); } });
  count = task({ work: () => 1, done: (result) => { this.state.text = result; } }); // error: 'number' is not assignable to type 'string'
  wrongInput = call(() => this.narrate.start(5)); // error: 'number' is not assignable to parameter of type 'string'
  wrongClaim = call(() => caller<{ role: string }>().claims.rank); // error: rank
  credit(coins: number) {
    return coins > 0 ? this.state.coins += coins : refuse("negative");
  }
}

export async function useStory(story: Handle<Story>) {
  const server = connectServer<{ story: typeof Story }>(), coins: number = await server.story("1", { key: 7 }).credit(100);
  await server.story("1").credit("100"); // error: 'string' is not assignable to parameter of type 'number'
  await server.story("1").tell("x"); // error: tell
  await server.story("1").narrate("x"); // error: narrate
  await story.credit(coins); // error: credit
  await server.story().credit(1).catch((error) => isRefusal(error, server.story().credit) && error.code === "negative");
  await server.story().credit(1).catch((error) => isRefusal(error, server.story().credit) && error.code === "positive"); // error: no overlap
  await story.tell("x").catch((error) => isRefusal(error, story.tell) && error.code === "rate-limited");
  await story.peek().catch((error) => isRefusal(error, story.peek) && error.code === "rate-limited"); // error: no overlap
}
