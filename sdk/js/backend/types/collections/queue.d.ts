/**
 * A first-in, first-out queue. Array.shift would take linear time for long queues.
 * @template T
 */
export declare class Queue<T> {
    #private;
    get length(): number;
    /** @param {T} item */
    push(item: T): void;
    peek(): T | undefined;
    shift(): T | undefined;
    /** Returns the items, oldest first. */
    toArray(): T[];
    /** @param {T} item */
    remove(item: T): void;
    /** Removes the newest item that matches, if any. @param {(item: T) => boolean} matches */
    removeLast(matches: (item: T) => boolean): undefined;
    /** Moves the items that match ahead of the others. Both groups keep their order. @param {(item: T) => boolean} matches */
    moveToFront(matches: (item: T) => boolean): void;
}
