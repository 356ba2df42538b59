export { Refusal } from "../shared/errors.js";
export { handlersOf } from "./handlers.js";
export { Room, call, caller, copy, event, refuse } from "./room.js";
export { isDryRun } from "./run.js";
export { serve } from "./serve.js";
export type Definition = import("../shared/types.js").Definition;
export type FailedPost = import("../shared/types.js").FailedPost;
export type RoomEvent<Data> = import("./room.js").RoomEvent<Data>;
export type CallerInfo = import("./room.js").CallerInfo;
export type PostOptions = import("./room.js").PostOptions;
export type Rooms = import("./handlers.js").Rooms;
export type TypedOptions = import("./handlers.js").TypedOptions;
export type ErrorContext = import("./reporter.js").ErrorContext;
/** @typedef {import("../shared/types.js").Definition} Definition */
/** @typedef {import("../shared/types.js").FailedPost} FailedPost */
/** @template Data @typedef {import("./room.js").RoomEvent<Data>} RoomEvent */
/** @typedef {import("./room.js").CallerInfo} CallerInfo */
/** @typedef {import("./room.js").PostOptions} PostOptions */
/** @typedef {import("./handlers.js").Rooms} Rooms */
/** @typedef {import("./handlers.js").TypedOptions} TypedOptions */
/** @typedef {import("./reporter.js").ErrorContext} ErrorContext */
