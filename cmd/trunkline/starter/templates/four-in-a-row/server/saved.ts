// A saved room outlives the code that wrote it, so it carries its version. A migration has one step for each change of its shape.
import { VERSION } from "./game.ts";

export function migrateMatch(game: any, version: number) {
  if (version < 2) game.moves = game.columns.flat().length;
  return game;
}

export function migrateLobby(lobby: any, version: number) {
  if (version < 2) lobby = { matches: Object.values(lobby) };
  return lobby;
}

export const encode = (state: object) => JSON.stringify({ version: VERSION, ...state });

/** Throws for a later version. The room then stays in the store as it is, until a backend can read it. */
export function decode(saved: Buffer, migrate: (state: any, version: number) => any) {
  const { version = 1, ...state } = JSON.parse(String(saved));
  if (version > VERSION) throw new Error(`the room has version ${version}, and this backend only ${VERSION}: deploy the later one`);
  return migrate(state, version);
}
