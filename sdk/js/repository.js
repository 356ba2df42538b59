// The entry point of the package at the root of the repository. It only throws an error that says how to install the SDKs. npm installs
// that package under any name that it is given with a git URL, and npm 11 also does so for a URL that ends in `#path:sdk/js/client`.

// Export the SDKs' names, because an import of a missing name would fail with a SyntaxError before this file throws its explanation.
export { auto } from "./client/auto.js";
export { Message, RoomError, connect, createRoom, login, logout } from "./client/client.js";
export * from "./backend/backend.js";
export * from "./rooms/server/rooms.js";
export { Room, serve } from "./backend/backend.js"; // `export *` omits a name that two modules have

throw new Error('This package is the whole repository of Trunkline. '
  + 'Import "@trunkline/client", "@trunkline/backend" or "@trunkline/rooms". '
  + "To get them, uninstall it and run `npm install GIT-URL`, with no name before the URL and no `#path:` after it.");
