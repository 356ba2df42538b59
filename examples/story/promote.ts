// Makes a user a moderator: npm run promote NAME
import { connectServer } from "@trunkline/rooms/server";
import type { rooms } from "./rooms.ts";

const [name] = process.argv.slice(2);
if (!name) throw new Error("missing name: run npm run promote NAME");

await connectServer<typeof rooms>().account(name.toLowerCase()).promote();
console.log(`${name} is a moderator after the next reload.`);
