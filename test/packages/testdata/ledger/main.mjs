// Runs the bots of ledger_test.go. It reads one command per line, and responds to each with a line of JSON.
import { existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { connect } from "@trunkline/rooms/play";
import { Writer } from "./writer.mjs";

const { groups, intervalMs, unloadMs } = JSON.parse(process.argv[2]);
// Each of these modules imports the rules of its starter.
const { playersOf } = await import(existsSync("server/arena.ts") ? "./shooter.mjs" : "./pair.mjs");

const writers = [], players = [];
await Promise.all(groups.map(async ({ name, nodes }) => {
  const games = await Promise.all([connect({ nodes }), connect({ nodes })]);
  writers.push(...games.map((game, n) => new Writer(`${name}-writer${n}`, game)));
  players.push(...playersOf(name, games));
}));
const bots = [...writers, ...players], sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
if (intervalMs) for (const bot of bots) void bot.run(intervalMs);

const commands = {
  async progress() {
    const behind = new Set(bots), log = setInterval(() => console.error(new Date(), "waiting for", [...behind].map(({ name }) => name).join()), 10_000);
    await Promise.all(bots.map((bot) => bot.step().then(() => behind.delete(bot))));
    clearInterval(log);
    return {};
  },
  pauses: () => ({ pausesMs: Object.fromEntries(bots.map((bot) => [bot.name, bot.takeLongestWaits()])) }),
  reconnections: () => ({ reconnections: Object.fromEntries(bots.map((bot) => [bot.name, bot.reconnections])) }),
  excuse: () => ({ problems: bots.flatMap((bot) => bot.excuseOutage()) }),
  async audit() {
    const [counts] = await Promise.all([
      Promise.all(writers.map((writer) => writer.audit(unloadMs))),
      Promise.all(players.map((player) => player.audit?.())),
    ]);
    const problems = bots.flatMap(({ name, problems }) => [...problems].map((problem) => `${name}: ${problem}`));
    return { calls: sum(counts), moves: sum(players.map(({ acknowledged }) => acknowledged)), problems };
  },
};
for await (const command of createInterface({ input: process.stdin })) console.log(JSON.stringify(await commands[command]()));
process.exit();
