import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";
import { Ladder, type Member, average } from "./ladder.ts";
import { Match } from "./match.ts";

type Ticket = Member & { rating: number; since: number; party?: string };

/** The rating gap that a player accepts. It widens by 50 points per second. */
const tolerance = ({ since }: Ticket) => 100 + (Date.now() - since) / 20;

/** Merges groups of similar rating, two at a time. */
function pairUp(groups: Ticket[][]) {
  const sorted = groups.toSorted((a, b) => average(a) - average(b)), pairs: Ticket[][] = [];
  for (let i = 1; i < sorted.length; i++) {
    const pair = [...sorted[i - 1], ...sorted[i]], gap = average(sorted[i]) - average(sorted[i - 1]);
    if (pairs.at(-1)?.includes(pair[0])) continue;
    if (pair.some((ticket) => gap <= tolerance(ticket))) pairs.push(pair);
  }
  return pairs;
}

export class Queue extends Room {
  static incremental = true;
  state = { tickets: [] as Ticket[], matches: [] as { id: string; members: Member[] }[] };

  join() { if (this.id) return refuse("not-found"); } // there is only one queue
  leave() { this.state.tickets = this.state.tickets.filter(({ user }) => user !== this.user); }
  cancel = call(() => this.leave());

  view() {
    const { tickets, matches } = this.state;
    return { isWaiting: tickets.some(({ user }) => user === this.user), match: this.#myMatch()?.id, live: matches.slice(-10) };
  }

  /** Two friends pass the same party code. */
  search = call(z.uuid().optional(), async (party) => {
    if (this.#myMatch()) return refuse("already-playing");
    const others = this.state.tickets.filter(({ user }) => user !== this.user);
    if (party && others.filter((ticket) => ticket.party === party).length === 2) return refuse("party-full");
    const rating = await this.ask(Ladder).ratingOf(this.user);
    this.state.tickets = [...others, { user: this.user, name: this.userName, rating, since: Date.now(), party }];
    this.alarmAt ??= Date.now() + 1000;
  }, { rateLimit: { calls: 5, per: 10_000 } });

  alarm() {
    const groups = new Map<string, Ticket[]>(), { tickets } = this.state;
    for (const ticket of tickets) if (ticket.party) groups.set(ticket.party, [...groups.get(ticket.party) ?? [], ticket]);
    const parties = [...groups.values()].filter((group) => group.length === 2);
    const teams = [...parties, ...pairUp(tickets.filter(({ party }) => !party).map((ticket) => [ticket]))];

    for (const four of pairUp(teams)) {
      const id = crypto.randomUUID(), members = four.map(({ user, name }) => ({ user, name }));
      this.post(Match, id).create(members);
      this.state.matches.push({ id, members });
      this.state.tickets = this.state.tickets.filter((ticket) => !four.includes(ticket));
    }
    if (this.state.tickets.length >= 4) this.alarmAt = Date.now() + 1000;
  }

  noteEnd(id: string) { this.state.matches = this.state.matches.filter((match) => match.id !== id); }
  #myMatch() { return this.state.matches.find(({ members }) => members.some(({ user }) => user === this.user)); }
}
