// The numbers by which a client decides to move to a nearer node.

export const NEAR = 20; // a client with a shorter round trip, in milliseconds, sends no probes
export const ROUND = 2000; // the average time between two rounds of probes, and the timeout of a probe
export const SLOWEST_ROUND = 30_000; // the time between two rounds grows to this while no nearer node is ready
export const SAMPLES = 3; // the probes whose shortest round trip counts, because the first one also opens a connection
export const STEADY = 6, SPREAD = 8; // a node must be ready for STEADY rounds and a random part of SPREAD, so that clients do not move at once
export const LASTING = 120_000; // a move that fails, or lasts less than this, doubles STEADY for its node
export const SEARCH = 600_000; // how long a client waits for nodes that are down. The round trips of earlier probes count for as long
export const LONG_SEARCH = 86_400_000; // how long it waits if it has had a nearer node
export const TRIAL = 5000; // how long a new connection has to prove itself
export const TRIAL_POLL = 25;

/** Reports whether the round trip `a` is so much shorter than `b` that a move is worthwhile. @param {number} a @param {number} b */
export const isNearer = (a, b) => b - a > Math.max(10, b / 5);
