import { serve } from "@trunkline/rooms";
import { handlers } from "./rooms.ts";
import { store } from "./store.ts";

const inspect = process.env.INSPECT === "1"; // `npm run dev` sets it

// Serve the game's rooms. After a crash, a spare backend takes over when `grace` has passed, and matches are rewound by up to `saveEvery`.
// `dryRun` lets a deploy try `join` and `tick` of any typed rooms that you add, and `inspect` lets operators read and edit them.
serve(handlers.kinds, { store, grace: 200, saveEvery: 1000, functionTimeout: 15_000, dryRun: ["join", "tick"], inspect });
