import { leaderboard } from "./leaderboard.ts";
import { lobby } from "./lobby.ts";
import { match } from "./match.ts";

/** The handlers for each kind of room. The room name selects the kind: `lobby`, `leaderboard` or `match:ID`. */
export const handlers = { kinds: { lobby, match, leaderboard } };
