/** Explains a room's `waiting` to the player, or returns undefined while the room runs. The backend's log has the details of a bug. */
export function explainWait(waiting: string | undefined) {
  if (waiting === "view-failed") return "The game has run into an error";
  if (waiting === "slow-handler") return "The game is not responding";
  return waiting && "Waiting for the server…";
}
