import { serve } from "@trunkline/rooms";
import { rooms } from "./rooms.ts";
import { store } from "./store.ts";

// `grace` is how long a disconnected backend keeps its rooms before a spare takes over, unless the node sees it exit.
// `login` lets anyone play as a guest. Remove it once players have accounts.
// `dryRun` makes each deploy test `join` and `tick` on copies of live rooms, so guard any side effects in them with `isDryRun()`.
// `inspect` lets operators view and edit rooms. By default, only `npm run dev` sets INSPECT.
serve(rooms, { store, grace: 200, login: { anonymous: true, nickname: true }, dryRun: ["join", "tick"], inspect: process.env.INSPECT === "1" });
