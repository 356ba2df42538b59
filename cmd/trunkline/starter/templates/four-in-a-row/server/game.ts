// The rules of four in a row: the board, the turns and the winning lines. Both the backend and the page import this file.

export const COLUMNS = 7, ROWS = 6;

/** How long a player may think, and how long a finished match shows its result. */
export const TURN_MS = 30_000, RESULT_MS = 5000;

/** How long an invitation waits for an absent host, and then for the first move. The host may be in another app, sending the link. */
export const INVITE_MS = 300_000;

export const MAX_NAME_LENGTH = 30;

/** The game's version. Raise it when a room's state or view changes shape. Saved rooms then pass through `migrate`, and pages reload. */
export const VERSION = 1;

export type User = { user: string; name: string };
export type Player = User & { online: boolean };

export type Game = {
  players: User[]; // a player's index is her seat
  columns: number[][]; // each column lists the seats of its discs, from the bottom
  moves: number;
  byInvitation?: boolean;
  result?: string;
  lastCell?: number;
  winningCells?: number[];
};

/** The steps `[dx, dy]` from one cell to the next along a row, a column and the two diagonals. */
const DIRECTIONS = [[1, 0], [0, 1], [1, 1], [1, -1]];

export const newGame = (): Game => ({ players: [], columns: Array.from({ length: COLUMNS }, () => []), moves: 0 });

/** Returns the number of the cell in column `x` and row `y`. The cells are counted column by column, from the bottom. */
export const cell = (x: number, y: number) => x * ROWS + y;

/** Returns the seat that moves next, 0 or 1. Seat 0 begins. */
export const turnOf = (game: { moves: number }) => game.moves % 2;

export const hasSpace = (game: Game, x: number) => game.columns[x]?.length < ROWS;

/** Drops the next disc into column `x`, and marks it and any winning line. If that ends the game, returns a text with the result. */
export function play(game: Game, x: number) {
  const seat = turnOf(game);
  const y = game.columns[x].length;
  game.columns[x].push(seat);
  game.lastCell = cell(x, y);
  game.moves++;

  const lines = DIRECTIONS.map(([dx, dy]) => [cell(x, y), ...sameDiscs(game, x, y, dx, dy), ...sameDiscs(game, x, y, -dx, -dy)]);
  game.winningCells = lines.find((line) => line.length >= 4);

  if (game.winningCells) return `${game.players[seat].name} wins`;
  if (game.moves === COLUMNS * ROWS) return "A draw";
}

/** Returns the cells that follow the disc at `x` and `y` in one direction, for as long as their discs are the same player's. */
function sameDiscs(game: Game, x: number, y: number, dx: number, dy: number) {
  const seat = game.columns[x][y];
  const cells: number[] = [];
  for (let n = 1; game.columns[x + n * dx]?.[y + n * dy] === seat; n++) {
    cells.push(cell(x + n * dx, y + n * dy));
  }
  return cells;
}
