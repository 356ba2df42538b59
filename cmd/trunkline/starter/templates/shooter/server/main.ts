import { serve } from "@trunkline/rooms";
import { handlers } from "./rooms.ts";
import { store } from "./store.ts";

const inspect = process.env.INSPECT === "1"; // `npm run dev` sets it

// After a crash, a spare backend takes over once `grace` expires, and matches rewind by up to `saveEvery`.
// `functionTimeout` restarts the backend after an endless loop.
// If you add typed rooms, `dryRun` makes each deploy test their `join` and `tick`, and `inspect` lets operators view and edit them.
serve(handlers.kinds, { store, grace: 200, saveEvery: 1000, functionTimeout: 15_000, dryRun: ["join", "tick"], inspect });
