// The rules of the game. The page imports this file too.
export const COLUMNS = 7, ROWS = 6, TURN_MS = 30_000, RESULT_MS = 5000;

/** Raise it when a room's state or view changes its shape. Saved rooms then pass through `migrate`, and open pages reload. */
export const VERSION = 1;

export type User = { user: string; name: string };
export type Player = User & { online: boolean };
/** A column lists the seats of its discs from the bottom. Seat 0 has the even moves. */
export type Game = { players: User[]; columns: number[][]; moves: number; result?: string; lastCell?: number; winningCells?: number[] };

export const newGame = (): Game => ({ players: [], columns: Array.from({ length: COLUMNS }, () => []), moves: 0 });
export const cell = (x: number, y: number) => x * ROWS + y;
export const turnOf = (game: { moves: number }) => game.moves % 2;
export const hasSpace = (game: Game, x: number) => game.columns[x]?.length < ROWS;

/** Drops the next disc, and returns the result if that ends the game. */
export function play(game: Game, x: number) {
  const seat = turnOf(game), y = game.columns[x].push(seat) - 1;
  const run = (dx: number, dy: number, n = 1): number[] =>
    game.columns[x + n * dx]?.[y + n * dy] === seat ? [cell(x + n * dx, y + n * dy), ...run(dx, dy, n + 1)] : [];
  const lines = [[1, 0], [0, 1], [1, 1], [1, -1]].map(([dx, dy]) => [cell(x, y), ...run(dx, dy), ...run(-dx, -dy)]);
  game.lastCell = cell(x, y);
  game.winningCells = lines.find((line) => line.length >= 4);
  game.moves++;
  if (game.winningCells) return `${game.players[seat].name} wins`;
  if (game.moves === COLUMNS * ROWS) return "A draw";
}
