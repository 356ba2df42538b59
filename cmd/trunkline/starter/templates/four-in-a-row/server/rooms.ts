import { Lobby } from "./lobby.ts";
import { Match } from "./match.ts";

export const rooms = { lobby: Lobby, match: Match };
