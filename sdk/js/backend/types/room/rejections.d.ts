export type Attribute = (error: unknown) => void;
export type OnRejection = (error: unknown, attribute?: Attribute) => void;
/**
 * Runs a function, and returns its result. A rejection that nothing handles, in the function or in anything that it starts, goes to
 * `onRejection`, unless the program has its own listeners for such errors.
 * @template T @param {OnRejection} onRejection @param {() => T} call
 */
export declare function catchRejections<T>(onRejection: OnRejection, call: () => T): T;
/**
 * Runs part of a handler. The handler's `onRejection` receives `attribute` with each rejection from that part.
 * @template T @param {Attribute} attribute @param {() => T} call
 */
export declare function attributeRejections<T>(attribute: Attribute, call: () => T): T;
/**
 * Runs the SDK's own work outside any handler's context. A handler may have triggered the work, but must not be blamed for rejections in
 * the timers and connections that the work creates.
 * @template T @param {() => T} call
 */
export declare function outsideHandlers<T>(call: () => T): T;
