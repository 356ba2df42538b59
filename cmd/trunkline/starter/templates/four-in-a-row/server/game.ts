// The rules, and the types that the page shares.
export const COLUMNS = 7, ROWS = 6, TURN_MS = 30_000, OVERTIME_MS = 20_000, RESULT_MS = 5000;

/** Raise it when the saved state or a message changes its shape. saved.ts then migrates the rooms, and open pages reload. */
export const VERSION = 2;

/** A column lists the seats of its discs from the bottom. At `deadline`, the overtime begins, or the finished match is deleted. */
export type Game = { players: User[]; columns: number[][]; moves: number; turn: number; deadline: number; result?: string } & Marks;
type Marks = { lastCell?: number; winningCells?: number[] };
export type User = { user: string; name: string };
export type Player = User & { online: boolean };
export type View = Omit<Game, "players"> & { version: number; players: Player[]; seat: number; now: number; overtimeEnds: number };
export type Listing = { id: string; players: Player[] };
export type LobbyView = { version: number; matches: Listing[]; found?: string };
export type Report = { over: boolean; away: string[] };

export const cell = (x: number, y: number) => x * ROWS + y;
export const newGame = (): Game =>
  ({ players: [], columns: Array.from({ length: COLUMNS }, () => []), moves: 0, turn: 0, deadline: Date.now() + TURN_MS });

/** Drops a disc, unless the move is illegal. */
export function play(game: Game, seat: number, x: number) {
  if (game.result || game.players.length < 2 || seat !== game.turn || !(game.columns[x]?.length < ROWS)) return;
  const y = game.columns[x].push(seat) - 1;
  const run = (dx: number, dy: number, n = 1): number[] =>
    game.columns[x + n * dx]?.[y + n * dy] === seat ? [cell(x + n * dx, y + n * dy), ...run(dx, dy, n + 1)] : [];
  const lines = [[1, 0], [0, 1], [1, 1], [1, -1]].map(([dx, dy]) => [cell(x, y), ...run(dx, dy), ...run(-dx, -dy)]);
  game.lastCell = cell(x, y);
  game.winningCells = lines.find((line) => line.length >= 4);
  game.moves++;
  game.turn = 1 - seat;
  game.deadline = Date.now() + TURN_MS;
  if (game.winningCells) end(game, `${game.players[seat].name} wins`);
  else if (game.columns.every((column) => column.length === ROWS)) end(game, "A draw");
}

export function end(game: Game, result: string) {
  game.result = result;
  game.deadline = Date.now() + RESULT_MS;
}
