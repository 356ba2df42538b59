import { Room, call, caller, event, kick, refuse, task } from "@trunkline/rooms";
import { z } from "zod";
import { streamStory } from "./model.ts";

type Role = "member" | "moderator";
/** The `data` of the tokens that the web server issues. */
export type Claims = { role: Role };
export type Story = { id: string; user: string; author: string; prompt: string; status: "writing" | "done" | "failed"; text: string };
type BoardState = { stories: Story[]; credits: Record<string, number>; names: Record<string, string>; banned: string[] };

const MAX_STORIES = 30, MAX_TEXT = 4000;
const fraction = z.number().min(0).max(1);
const isModerator = () => caller<Claims>().claims.role === "moderator";

/** The shared board, on which a story costs one credit. */
export class Board extends Room {
  state: BoardState = { stories: [], credits: {}, names: {}, banned: [] };
  wrote = event<{ story: string; index: number; word: string }>();
  moved = event<{ user: string; x: number; y: number }>();

  view() {
    const { stories, credits, names } = this.state;
    return { stories, names, credits: credits[this.user] ?? 0, isModerator: isModerator() };
  }
  join() {
    if (this.state.banned.includes(this.user)) return refuse("banned");
    this.state.names[this.user] = this.userName;
  }
  leave() {
    delete this.state.names[this.user];
  }

  /** Pages cannot reach an ordinary method. A customer's room posts to this one. */
  credit(user: string, amount: number) {
    this.state.credits[user] = (this.state.credits[user] ?? 0) + amount;
  }

  // The charge, the story and its task are saved together, so a crash cannot separate them.
  request = call(z.string().trim().min(1).max(200), (prompt) => {
    if (!this.state.credits[this.user]) return refuse("no-credits", "You have no credits left.");
    this.credit(this.user, -1);
    const story: Story = { id: crypto.randomUUID(), user: this.user, author: this.userName, prompt, status: "writing", text: "" };
    this.state.stories = [story, ...this.state.stories].slice(0, MAX_STORIES);
    this.write.start(story);
  }, { rateLimit: { calls: 3, per: 10_000 } });

  write = task({
    // A crash or an error runs this again from the start. Pages then see index 0, and discard the words that they have.
    work: async (story: Story, { id, signal }) => {
      let text = "", index = 0;
      for await (const word of streamStory(story.prompt, id, signal)) {
        this.wrote.send({ story: story.id, index: index++, word });
        text += word;
        if (text.length >= MAX_TEXT) break;
      }
      return text;
    },
    done: (text, story) => this.#replace({ ...story, status: "done", text }),
    failed: (_, story) => {
      this.#replace({ ...story, status: "failed" });
      this.credit(story.user, 1);
    },
    attempts: 3,
    timeout: 60_000,
  });

  move = call(z.object({ x: fraction, y: fraction }), (point) => {
    this.moved.send({ user: this.user, ...point });
  }, { unsaved: true, rateLimit: { calls: 30, per: 1000 } });

  remove = call(z.object({ user: z.string().max(40), ban: z.boolean() }), ({ user, ban }) => {
    if (!isModerator()) return refuse("forbidden");
    if (ban && !this.state.banned.includes(user)) this.state.banned.push(user);
    kick(user, ban ? "banned" : "kicked");
  });

  #replace(story: Story) {
    this.state.stories = this.state.stories.map((old) => old.id === story.id ? story : old);
  }
}

/** Receives one user's payments. A room keeps only its latest idempotency keys, so other users' orders must not share it. */
export class Customer extends Room {
  state = { bought: 0 };

  join() {
    return refuse("private");
  }
  // The key and the post are saved together, and a post arrives exactly once.
  pay(credits: number) {
    this.state.bought += credits;
    this.post(Board).credit(this.id, credits);
  }
}

/** One room per user name stands in for a database table. Only the web server uses it. */
export class Account extends Room {
  state: { user: string; passwordHash: string; role: Role } = { user: "", passwordHash: "", role: "member" };

  join() {
    return refuse("private");
  }
  create(user: string, passwordHash: string) {
    this.state = { user, passwordHash, role: "member" };
  }
  read() {
    return this.state;
  }
  promote() {
    this.state.role = "moderator";
  }
}

export const rooms = { board: Board, customer: Customer, account: Account };
