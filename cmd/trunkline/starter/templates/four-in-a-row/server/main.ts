import { serve } from "@trunkline/rooms";
import { rooms } from "./rooms.ts";
import { store } from "./store.ts";

// A function that hangs fails, instead of blocking its room. A deploy tries `join` and `tick` on copies of running rooms, so guard any
// outside effects in them with `isDryRun()`. `inspect` lets operators read and edit rooms; only `npm run dev` sets INSPECT by default.
serve(rooms, { store, functionTimeout: 15_000, dryRun: ["join", "tick"], inspect: process.env.INSPECT === "1" });
