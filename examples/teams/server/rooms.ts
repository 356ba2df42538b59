import { Ladder } from "./ladder.ts";
import { Match } from "./match.ts";
import { Queue } from "./queue.ts";

export const rooms = { ladder: Ladder, match: Match, queue: Queue };
