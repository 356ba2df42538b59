import { createHash } from "node:crypto";
import { Room, copy, refuse } from "@trunkline/rooms";

export type Member = { user: string; name: string };
type Player = Member & { rating: number; wins: number };

const FIRST_RATING = 1000;
export const average = (team: { rating: number }[]) => team.reduce((sum, { rating }) => sum + rating, 0) / team.length;

export class Ladder extends Room {
  static incremental = true; // a commit writes only the changes
  state = { top: [] as Player[], chunks: Array.from({ length: 256 }, (): Player[] => []) }; // a change copies only one chunk

  join() { if (this.id) return refuse("not-found"); } // there is only one ladder
  view() { return { top: this.state.top, me: this.#find(this.user) }; }

  ratingOf(user: string) { return this.#find(user)?.rating ?? FIRST_RATING; }

  record(winners: Member[], losers: Member[]) {
    const [won, lost] = [winners, losers].map((team) => team.map((member) => this.#enter(member)));
    const points = Math.round(32 / (1 + 10 ** ((average(won) - average(lost)) / 400))); // Elo
    for (const player of lost) player.rating -= points;
    for (const player of won) Object.assign(player, { rating: player.rating + points, wins: player.wins + 1 });

    // Wins never decrease, so only these players can enter the top ten.
    const played = [...won, ...lost], others = this.state.top.filter(({ user }) => !played.some((player) => player.user === user));
    this.state.top = [...others, ...copy(played)].sort((a, b) => b.wins - a.wins).slice(0, 10);
  }

  #chunkOf(user: string) { return this.state.chunks[createHash("sha256").update(user).digest()[0]]; }
  #find(user: string) { return this.#chunkOf(user).find((player) => player.user === user); }

  #enter({ user, name }: Member): Player {
    if (!this.#find(user)) this.#chunkOf(user).push({ user, name, rating: FIRST_RATING, wins: 0 });
    return Object.assign(this.#find(user)!, { name });
  }
}
