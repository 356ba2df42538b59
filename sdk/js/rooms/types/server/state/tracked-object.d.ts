import type { AddedObjects } from "./added-objects.js";
import type { Place } from "./seal.js";
/** Returns the record of an object that a function of any room has added to its state. @param {object} object */
export declare function trackedOf(object: object): TrackedObject | undefined;
/** One level of an object that a function has added to its state, with what it takes to undo functions' writes to it. */
export declare class TrackedObject {
    #private;
    object: any;
    /** The content when the holders added it. */
    original: any;
    /** Whether a later use has shown that it is a constant. */
    isConstant: boolean;
    /** Whether a function has reached it through the state, and not only through a variable. */
    wasReadBack: boolean;
    /** The running functions that have added it. There are several only while some await. */
    holders: readonly AddedObjects[];
    /** The holders that may have written to it. */
    readers: readonly AddedObjects[];
    /** Where a holder has added it. @type {(() => string) | undefined} */
    path: (() => string) | undefined;
    /** A holder that no longer lists it, and so will not release it. @type {AddedObjects | undefined} */
    unlistedBy: AddedObjects | undefined;
    hidesPrototype: boolean;
    /** Where the Sealer has met it. @type {Place | undefined} */
    place: Place | undefined;
    /** @param {any} object @param {symbol} room the first to add it */
    constructor(object: any, room: symbol);
    get isChanged(): boolean;
    get isFrozenWithChanges(): boolean;
    /** Reports whether its room has changed it through a variable while it was in another place. @param {() => string} path */
    wasChangedElsewhere(path: () => string): boolean;
    /** Reports whether a further use by a room shows that it is a constant. @param {symbol | undefined} room */
    isConstantFor(room: symbol | undefined): boolean;
    /** The content without any function's writes, but with those that other code has made since. */
    get pristine(): any;
    /** Reports whether a function has written to the object or anything in it. */
    hasDeepChanges(): boolean;
    /** Accepts the current content as the original, and reports whether other code has changed it since the last function. */
    reuse(): boolean;
    /** Undoes the writes that the first room has left in it, and reports whether there were any. */
    undo(): boolean;
    /** @param {AddedObjects} holder */
    removeHolder(holder: AddedObjects): void;
    showPrototype(): void;
    /** Does what the holder that has unlisted it would have done at its end. */
    endUnlisted(): void;
    /** @param {() => string} [path] where the function has added it */
    keepChanges(path?: () => string): void;
    /** A frozen object cannot be restored, so later functions get a stand-in for it. */
    restore(): void;
    /** Discards every change since the object had this content, unless a function holds it now. @param {object} content */
    rewind(content: object): void;
}
