import { lobby } from "./lobby.ts";
import { match } from "./match.ts";

/** A room's name selects its kind, as in "lobby" and "match:4f9a01c2e7". */
export const handlers = { kinds: { lobby, match } };
