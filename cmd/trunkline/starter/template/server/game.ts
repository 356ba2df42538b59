// The rules, and the types that the page shares.
export const COLUMNS = 7, ROWS = 6, TURN_MS = 30_000, RESULT_MS = 5000;

/** A column lists the seats of its discs from the bottom. At `deadline`, the turn ends, or the finished match is deleted. */
export type Game = { players: { user: string; name: string }[]; columns: number[][]; turn: number; deadline: number; result?: string };
export type Player = Game["players"][number] & { online: boolean };
export type View = Omit<Game, "players"> & { players: Player[]; seat: number; now: number };
export type LobbyView = { matches: { id: string; players: Player[] }[]; found?: string };

export const newGame = (): Game => ({ players: [], columns: Array.from({ length: COLUMNS }, () => []), turn: 0, deadline: 0 });

/** Drops a disc, unless the move is illegal. */
export function play(game: Game, seat: number, x: number) {
  if (game.result || game.players.length < 2 || seat !== game.turn || !(game.columns[x]?.length < ROWS)) return;
  const y = game.columns[x].push(seat) - 1;
  const run = (dx: number, dy: number, n = 1): number => game.columns[x + n * dx]?.[y + n * dy] === seat ? run(dx, dy, n + 1) : n - 1;
  game.turn = 1 - seat;
  game.deadline = Date.now() + TURN_MS;
  if ([[1, 0], [0, 1], [1, 1], [1, -1]].some(([dx, dy]) => run(dx, dy) + run(-dx, -dy) >= 3)) end(game, `${game.players[seat].name} wins`);
  else if (game.columns.every((column) => column.length === ROWS)) end(game, "A draw");
}

export function end(game: Game, result: string) {
  game.result = result;
  game.deadline = Date.now() + RESULT_MS;
}
