// What the servers and the clients of rooms.js have in common.

export const UNITS = 1000;
export const VIEWERS = Array.from({ length: 8 }, (_, i) => `player${i}`);

/** Imports a dependency of this folder. tsc cannot follow such an import, so it needs none of them installed. @param {string} name */
export const importPeer = (name) => import(name);
