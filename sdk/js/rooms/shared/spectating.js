// The event stream from a room to a spectator. docs/reference/protocols.md describes it for the authors of other clients.

/** The path of the stream within a room. */
export const SPECTATE_PATH = "/spectate";
/** How often a stream has a heartbeat. */
export const BEAT_MS = 5000;
/** The refusal of a user who fails the check, and of all users if the class has none. */
export const NO_SPECTATORS = "no-spectators";
