import type { WaitReason } from "@trunkline/client";
import type { Call } from "../server/call.js";
import type { Input } from "../server/realtime-room.js";
import type { Room, RoomEvent } from "../server/room.js";
import type { Seats } from "../server/seats.js";
import type { Spectators } from "../server/spectators.js";
import type { Refusal } from "./errors.js";
/** What a room's class may define besides its calls, events and methods: its state and version, and hooks such as `view` and `join`. */
export interface Definition {
    /** The room's state, which is all that is saved. Its first value is the state of a new room. */
    state?: object;
    /** The version of the room's state and view. Raise it when either changes its shape. It is 1 by default. */
    version?: number;
    /** Converts a state that an earlier version has saved. For version 0, `saved` is the Buffer that plain handlers have saved. */
    migrate?(saved: any, version: number): object;
    /** Converts a state that a later version has saved, as `migrate` does for an earlier one. Without it, such a room does not load. */
    migrateBack?(saved: any, version: number): object;
    /** Returns what `this.user` may see. It can only read. Without it, pages see nothing. */
    view?(): unknown;
    /** Runs when a user comes online, and may refuse her. It does not run again for a second tab, or after a crash. */
    join?(): unknown;
    /** Runs when a user's last session has ended. */
    leave?(): unknown;
    /** Runs when the time in `this.alarmAt` has come. */
    alarm?(): unknown;
    /** Runs while a user is online, and gets the milliseconds since its last run. */
    tick?(elapsed: number): unknown;
    /** The milliseconds between two ticks: 1,000 by default, or 50 in a `RealtimeRoom`. */
    tickEvery?: number;
    /**
     * Runs for each post of this room that its target has refused, or that has not arrived within a day. If it has no effect on the room,
     * the post is kept as a dead letter. Return "discard" or "keep" to decide that yourself.
     */
    postFailed?(failure: FailedPost): unknown;
}
/** A post that has been given up, as `postFailed` gets it: its target, its method and arguments, and why it has failed. */
export interface FailedPost {
    /** The name of the room to which the post was sent, such as "bag:ann". */
    target: string;
    /** The name of the method that the post calls, or "" for a post to plain handlers. */
    method: string;
    /** The method's arguments, or the text of a post to plain handlers. */
    args: any[];
    /** Whether the target has refused the post, has failed at it, or has not confirmed it. After "unreachable", the method may have run. */
    reason: "refused" | "failed" | "unreachable";
    /** The refusal's code if `reason` is "refused", or else an explanation for a developer. */
    detail: string;
}
/** A class that extends `Room`. */
export type RoomClass<R = Room & Definition> = new () => R;
type Instance<Class> = Class extends RoomClass<infer R> ? R : never;
type Value<Result> = Exclude<Awaited<Result>, Refusal>;
type CodesOf<Result> = Extract<Awaited<Result>, Refusal>["code"];
/** A value that is read-only at every depth. */
export type Frozen<T> = T extends object ? {
    readonly [Key in keyof T]: Frozen<T[Key]>;
} : T;
/** A placeholder that cannot be called. It is the type of all members but methods in what `this.post` and `this.ask` return. */
export interface NotAMethod {
    readonly notAMethod: true;
}
type Methods<R> = Omit<R, keyof Room | keyof Definition>;
type Posting<R> = {
    [Name in keyof R]: R[Name] extends (...args: infer Args) => any ? (...args: Args) => void : NotAMethod;
};
type Asking<R> = {
    [Name in keyof R]: R[Name] extends (...args: infer Args) => infer Result ? (...args: Args) => Promise<Value<Result>> : NotAMethod;
};
/** A room's methods, as `this.post` offers them: with their own arguments, and without a result. */
export type Posts<R> = Posting<Methods<R>>;
/** A room's methods, as `this.ask` offers them: each returns a promise of its result, without the refusals. */
export type Asks<R> = Asking<Methods<R>>;
/** The options of a server's calls to one room. */
export interface ServerCallOptions {
    /** An idempotency key, such as an order's ID. A method that has already run with this key in this room returns its first outcome. */
    key?: string | number;
    /** The region in which the call opens the room. It has no effect if the room is already placed. */
    region?: string;
}
/** A room's method on a server. `codes` only types its refusals for `isRefusal`. */
export interface ServerMethod<Args extends unknown[], Result> {
    (...args: Args): Promise<Value<Result>>;
    readonly codes?: CodesOf<Result> | "not-found" | "exists";
}
type Serving<R> = {
    readonly [Name in keyof R as R[Name] extends (...args: any) => any ? Name : never]: R[Name] extends (...args: infer Args) => infer Result ? ServerMethod<Args, Result> : never;
};
/** The result of `connectServer`: for each typed kind, a function from a room's ID to its methods. A kind's only room has the ID "". */
export type ServerClient<Rooms> = {
    readonly [Kind in keyof Rooms as Rooms[Kind] extends RoomClass<any> ? Kind : never]: (id?: string, options?: ServerCallOptions) => Serving<Methods<Instance<Rooms[Kind]>>>;
};
/** The refusal codes that any call can get, besides those of the room's own functions. */
export type CommonCode = "invalid-input" | "unknown-call" | "not-found" | "exists" | "deleted" | "outdated";
/** A room's call on a page: a function from the input to a promise of the result. `codes` only types its refusals for `isRefusal`. */
export interface PageCall<Input, Result, Code extends string> {
    (...input: undefined extends Input ? [input?: Input] : [input: Input]): Promise<Result>;
    readonly codes?: Code;
}
type JoinCodes<R> = R extends {
    join(): infer Result;
} ? CodesOf<Result> : never;
type Calls<R> = {
    [Name in keyof R as R[Name] extends Call<any, any> ? Name : never]: R[Name] extends Call<infer Input, infer Result> ? PageCall<Input, Value<Result>, CodesOf<Result> | JoinCodes<R> | CommonCode> : never;
};
/** The value of each input of a real-time room, by name. */
export type InputValues<R> = {
    [Name in keyof R as R[Name] extends Input<any> ? Name : never]: R[Name] extends Input<infer Value> ? Value : never;
};
type Senders<Values> = {
    [Name in keyof Values]: (...value: undefined extends Values[Name] ? [value?: Values[Name]] : [value: Values[Name]]) => void;
};
type Events<R> = {
    [Name in keyof R as R[Name] extends RoomEvent<any> ? Name : never]: R[Name] extends RoomEvent<infer Data> ? Data : never;
};
/** What a page sees of a room: the read-only result of its `view`, or null if it has none. */
export type View<R> = R extends {
    view(): infer Shown;
} ? Frozen<Shown extends void ? null : Shown> : null;
/** The status of a page's connection to a room. "outdated" means that the room does not serve the page's version, so the page must reload. */
export type Status = "connecting" | "connected" | "reconnecting" | "outdated" | "closed";
/** What a page knows of a room at one moment: the user's view, the connection's status, and why the room waits or is closed. */
export interface Snapshot<Shown = any> {
    /** The user's view. It is undefined until she has joined. */
    readonly state: Shown | undefined;
    readonly status: Status;
    /** Why the room handles no calls just now. It is "view-failed" while the user's view throws, and "join-failed" while `join` or loading does. */
    readonly waiting: WaitReason | "view-failed" | "join-failed" | undefined;
    /** Why the status is "closed", unless the page has closed the room itself. It is a `Refusal` if the room has turned the user away. */
    readonly error: Error | undefined;
}
/** A room in a component: its calls, its events, and what the page knows of it. */
export type UsedRoom<R> = Calls<R> & Senders<InputValues<R>> & Snapshot<View<R>> & {
    /** Calls the listener at each event, until the returned function is called. */
    on<Name extends keyof Events<R>>(event: Name, listener: (data: Events<R>[Name]) => void): () => void;
};
/** The result of `watchRoom`. It implements Svelte's store contract. */
export interface RoomStore<R> {
    /** Returns a new object with the room's current state and its calls, without joining. */
    get(): UsedRoom<R>;
    /** Calls the listener immediately, and with a new object after each change. The user is in the room until the last one unsubscribes. */
    subscribe(listener: (room: UsedRoom<R>) => void): () => void;
}
declare const roomType: unique symbol;
/** A page's connection to a room: the room's calls, events, state and status, and the means to await the join, subscribe and leave. */
export type Handle<R> = UsedRoom<R> & {
    /** Only lets `smooth` infer the room's type. */
    readonly [roomType]?: R;
    /** The room's ID, with which others can join it. */
    readonly id: string;
    /** Resolves with the first view, and rejects if the user cannot join. */
    readonly joined: Promise<View<R>>;
    /**
     * Calls the listener whenever `state`, `status` or `waiting` has changed, until the returned function is called. A listener that declares a
     * parameter also runs immediately and receives the room, unless it is a native or bound function, such as a promise's `resolve`.
     */
    subscribe(listener: (() => void) | ((...room: UsedRoom<R>[]) => void)): () => void;
    /** Waits up to five seconds for the open calls, and leaves the room. */
    close(): Promise<void>;
};
/** Joins a room of one kind, or returns the connection that the page already has to it. A kind's only room needs no ID. */
export interface Entrance<R> {
    (id?: string): Handle<R>;
}
/** A user's way into the rooms of a game: one function for each typed kind that joins a room, the user's ID, and `close`. */
export type Game<Rooms> = {
    readonly [Kind in keyof Rooms as Rooms[Kind] extends RoomClass<any> ? Kind : never]: Entrance<Instance<Rooms[Kind]>>;
} & {
    /** The ID of the user whose views all open rooms show. It never changes, except from "" at the first login. */
    readonly user: string;
    /** Closes all of the game's rooms, including those of hooks and stores. */
    close(): Promise<void>;
};
/** The options of `match`. */
export interface MatchOptions {
    /** Only players with the same key, such as a game mode, meet. It has up to 20 letters, digits, hyphens and underscores. */
    key?: string;
    /** The IDs of the users who must land in one room. Each of them searches with the same key and list. */
    party?: readonly string[];
    /** Cancels the search, which then rejects with the signal's reason. */
    signal?: AbortSignal;
}
/** The entry point of a kind that has `seats` and no `create`. */
export interface MatchEntrance<R> extends Entrance<R> {
    /**
     * Joins the fullest open room in the player's region, or a new one, and resolves with its handle. Pass a key, or the options. After
     * 60 seconds without a seat, it rejects with an error named "TimeoutError".
     */
    match(options?: string | MatchOptions): Promise<Handle<R>>;
    /** Opens a private room, and resolves with its handle. Friends join it by its `id`, which never opens another room. */
    invite(options?: string | Omit<MatchOptions, "party">): Promise<Handle<R>>;
}
/** A room as its spectators can use it: with its view and events, and without its calls and inputs. */
export type Spectated<R> = {
    [Name in keyof R as R[Name] extends Call<any, any> | Input<any> ? never : Name]: R[Name];
};
/** What a kind with `spectators` adds to its entry point. */
export interface SpectatorEntrance<R> {
    /** Watches a room without joining it. It also works as the first argument of `useRoom` and `watchRoom`. */
    readonly spectate: Entrance<Spectated<R>>;
}
type Has<R, Member> = {
    [Name in keyof R]-?: R[Name] extends Member ? 0 extends 1 & R[Name] ? never : true : never;
}[keyof R];
type IsMatched<R> = R extends {
    create(...args: any[]): unknown;
} ? never : Has<R, Seats>;
/** A `Game` from @trunkline/rooms/play, in which the kinds with `seats` have `match` and `invite`, and those with `spectators` have `spectate`. */
export type PlayableGame<Rooms> = Game<Rooms> & {
    readonly [Kind in keyof Rooms as Rooms[Kind] extends RoomClass<any> ? true extends IsMatched<Instance<Rooms[Kind]>> ? Kind : never : never]: MatchEntrance<Instance<Rooms[Kind]>>;
} & {
    readonly [Kind in keyof Rooms as Rooms[Kind] extends RoomClass<any> ? true extends Has<Instance<Rooms[Kind]>, Spectators> ? Kind : never : never]: SpectatorEntrance<Instance<Rooms[Kind]>>;
};
type Mutable<T> = T extends object ? {
    -readonly [Key in keyof T]: Mutable<T[Key]>;
} : T;
/** The options of `smooth`. */
export interface SmoothOptions<R, Own> {
    /** The names of the numeric fields to interpolate, anywhere in the view, such as `["x", "y"]`. */
    interpolate?: readonly string[];
    /** Like `interpolate`, for angles in radians, which turn the shorter way. */
    angles?: readonly string[];
    /** How far the picture stays behind the newest view, in milliseconds. The default is 100, or two ticks if that is more. */
    delay?: number;
    /** Returns the player's own entity, which must be an object in the view, or undefined. */
    own?(view: View<R>): Own | undefined;
    /** For each input to predict, the function that applies it to the own entity on the server. */
    predict?: {
        [Name in keyof InputValues<R>]?: (own: Mutable<Own>, value: InputValues<R>[Name]) => unknown;
    };
}
/** An input without a value is held while it is true. */
type Held<Values> = {
    [Name in keyof Values]?: [Values[Name]] extends [undefined] ? boolean : Values[Name];
};
/**
 * Sends the inputs that are held now, once per tick, and returns the view to draw, or undefined before the first one. Call it for each
 * animation frame, with that frame's time.
 */
export type Smoothed<R> = (now: number, inputs?: Held<InputValues<R>>) => View<R> | undefined;
export {};
