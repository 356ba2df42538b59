// node trader.mjs URL ACTION [CLOCK] plays as one guest, whose token it keeps in a file.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { login, userOf } from "@trunkline/client";
import { connect, locate } from "@trunkline/rooms/client";

const [nodes, action, clock = "late"] = process.argv.slice(2);
if (!existsSync("token")) writeFileSync("token", await login(locate({ nodes })));
const token = readFileSync("token", "utf8"), game = await connect({ nodes, token });

const ids = Array.from({ length: 10 }, (_, n) => `b${n}`), bags = ids.map((id) => game.bag(id));
for (const user of await Promise.all(bags.map((bag) => bag.joined))) {
  if (user !== userOf(token)) throw new Error(`the token's user has become ${user}`);
}

if (action === "ship") await bags[0].ship();
if (action === "wind") await bags[0].wind(clock);
if (action === "trade") {
  const forever = async (step) => { for (let n = 0; ; n++) await step(n); };
  await Promise.all([
    ...bags.map((bag) => forever(() => bag.give(ids[Math.floor(Math.random() * ids.length)]))),
    forever((n) => bags[0].wind(String(n))),
  ]);
}
process.exit();
