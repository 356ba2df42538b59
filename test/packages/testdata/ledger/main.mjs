// Runs the bots of ledger_test.go. It reads one command per line, and responds to each with a line of JSON.
import { createInterface } from "node:readline";
import { connect } from "@trunkline/rooms/play";
import { Pair } from "./pair.mjs";
import { Writer } from "./writer.mjs";

const { groups, intervalMs, unloadMs } = JSON.parse(process.argv[2]);

const writers = [], pairs = [];
await Promise.all(groups.map(async ({ name, nodes }) => {
  const games = await Promise.all([connect({ nodes }), connect({ nodes })]);
  writers.push(...games.map((game, n) => new Writer(`${name}-writer${n}`, game)));
  pairs.push(new Pair(`${name}-pair`, games));
}));
const bots = [...writers, ...pairs], sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
if (intervalMs) for (const bot of bots) void bot.run(intervalMs);

const commands = {
  async progress() {
    const behind = new Set(bots), log = setInterval(() => console.error(new Date(), "waiting for", [...behind].map(({ name }) => name).join()), 10_000);
    await Promise.all(bots.map((bot) => bot.step().then(() => behind.delete(bot))));
    clearInterval(log);
    return {};
  },
  pauses: () => ({ pausesMs: Object.fromEntries(bots.map((bot) => [bot.name, Math.round(bot.takeLongestWait())])) }),
  reconnections: () => ({ reconnections: Object.fromEntries(bots.map((bot) => [bot.name, bot.reconnections])) }),
  async audit() {
    const calls = sum(await Promise.all(writers.map((writer) => writer.audit(unloadMs))));
    const problems = bots.flatMap(({ name, problems }) => [...problems].map((problem) => `${name}: ${problem}`));
    return { calls, moves: sum(pairs.map(({ acknowledged }) => acknowledged)), problems };
  },
};
for await (const command of createInterface({ input: process.stdin })) console.log(JSON.stringify(await commands[command]()));
process.exit();
