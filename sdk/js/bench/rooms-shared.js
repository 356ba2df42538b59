// What the servers and the clients of rooms.js have in common.

export const UNITS = 1000;
export const VIEWERS = Array.from({ length: 8 }, (_, i) => `player${i}`);

/** Imports a package of this folder's package.json. tsc does not follow it, and so runs without them. @param {string} name */
export const importPeer = (name) => import(name);
