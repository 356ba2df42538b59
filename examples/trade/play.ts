// This script connects two guests, who trade a sword for a shield and try to join a guild. A page can make the same calls.
import { connect, isRefusal } from "@trunkline/rooms/client";
import type { rooms } from "./rooms.ts";

const options = { nodes: process.env.NODE_URL };
const ann = await connect<typeof rooms>(options);
const bob = await connect<typeof rooms>(options);
const hers = ann.bag(ann.user);
const his = bob.bag(bob.user);

const id = await hers.offer({ to: bob.user, give: "sword", want: "shield" });
await until(his, () => his.state?.incoming.length);

await his.answer({ id, yes: true });
await until(hers, () => !hers.state?.outgoing.length);
console.log(`Ann has: ${hers.state?.items}. Bob has: ${his.state?.items}.`);

const { members } = await bob.guild().joined;
console.log(`Bob is member ${members.length} of the guild.`);
await ann.guild().joined.catch((error) => console.log(`Ann cannot join: ${isRefusal(error) ? error.code : error}`));

await Promise.all([ann.close(), bob.close()]);

/** Waits until isDone returns a truthy value, and checks again whenever the bag changes, as it does after a post. */
async function until(bag: typeof hers, isDone: () => unknown) {
  while (!isDone()) await new Promise<void>((resolve) => bag.subscribe(resolve));
}
