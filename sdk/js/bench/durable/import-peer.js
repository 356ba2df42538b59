/** Imports a dependency of this directory. tsc cannot follow such an import, so it needs none of them installed. @param {string} name */
export const importPeer = (name) => import(name);
