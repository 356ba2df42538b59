import { leaderboard } from "./leaderboard.ts";
import { lobby } from "./lobby.ts";
import { match } from "./match.ts";

/** The handlers for each kind of room. A room's name selects its kind: `lobby`, `leaderboard`, or `match:` and anything. */
export const handlers = { kinds: { lobby, match, leaderboard } };
