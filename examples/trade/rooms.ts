import { Room, call, refuse } from "@trunkline/rooms";
import { z } from "zod";

type Offer = { id: string; from: string; to: string; give: string; want: string };
const text = z.string().min(1).max(40);

/** Removes the first entry of the list that matches and returns it, or returns undefined if none does. */
function take<T>(list: T[], matches: (entry: T) => boolean) {
  const index = list.findIndex(matches);
  return index < 0 ? undefined : list.splice(index, 1)[0];
}

export class Bag extends Room {
  state = { items: ["sword", "shield"], incoming: [] as Offer[], outgoing: [] as Offer[] };
  view() { return this.state; }
  join() { if (this.user !== this.id) return refuse("not-your-bag"); }

  offer = call(z.object({ to: text, give: text, want: text }), (terms) => {
    if (!take(this.state.items, (item) => item === terms.give)) return refuse("no-item");
    const offer: Offer = { ...terms, id: crypto.randomUUID(), from: this.id };
    this.state.outgoing.push(offer);
    this.post(Bag, offer.to).offered(offer);
    return offer.id;
  });

  answer = call(z.object({ id: text, yes: z.boolean() }), ({ id, yes }) => {
    const offer = take(this.state.incoming, (offer) => offer.id === id);
    if (!offer) return refuse("no-offer");
    if (yes && !take(this.state.items, (item) => item === offer.want)) return refuse("no-item"); // a refusal puts the offer back
    if (yes) this.state.items.push(offer.give);
    this.post(Bag, offer.from).answered(id, yes);
  });

  // Other rooms use these methods to ask for an item, deliver an offer, and settle one. A page can reach only what `call` has made.
  has(item: string) { return this.state.items.includes(item); }
  offered(offer: Offer) { this.state.incoming.push(offer); }
  answered(id: string, yes: boolean) {
    const offer = take(this.state.outgoing, (offer) => offer.id === id);
    if (offer) this.state.items.push(yes ? offer.want : offer.give);
  }
}

export class Guild extends Room {
  state = { members: [] as string[] };
  view() { return this.state; }

  async join() {
    if (this.state.members.includes(this.user)) return;
    if (!await this.ask(Bag, this.user).has("sword")) return refuse("need-a-sword");
    this.state.members.push(this.user);
  }
}

export const rooms = { bag: Bag, guild: Guild };
