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
    remove(item: T): undefined;
}
