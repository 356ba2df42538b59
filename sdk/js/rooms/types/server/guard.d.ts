import type { Draft } from "./draft.js";
/** Returns the Guard behind a proxy, or undefined for any other value. @param {any} value @returns {Guard | undefined} */
export declare const guardOf: (value: any) => Guard | undefined;
/** @param {object} container @param {string} key */
export declare const indexOrKey: (container: object, key: string) => string | number;
/**
 * The proxy through which a function uses one object or array of its state. It hides `__proto__`, and passes each object that is read or
 * assigned through the Draft.
 * @implements {ProxyHandler<any>}
 */
export declare class Guard implements ProxyHandler<any> {
    #private;
    draft: Draft;
    target: any;
    /** @type {any} */
    proxy: any;
    /** The keys at which an object was read or assigned. All other objects are unchanged. @type {Set<string> | undefined} */
    touched: Set<string> | undefined;
    /** @param {Draft} draft @param {any} target an Immer draft or a borrowed object @param {Guard} [parent] @param {string} [key] */
    constructor(draft: Draft, target: any, parent?: Guard, key?: string);
    /** @param {string} key @returns {string} */
    pathTo(key: string): string;
    /** @param {unknown} _ @param {string | symbol} key */
    get(_: unknown, key: string | symbol): any;
    /** @param {unknown} _ @param {string | symbol} key @param {unknown} value */
    set(_: unknown, key: string | symbol, value: unknown): boolean;
    /** @param {unknown} _ @param {string | symbol} key */
    has(_: unknown, key: string | symbol): boolean;
    /** @param {unknown} _ @param {string | symbol} key */
    deleteProperty(_: unknown, key: string | symbol): boolean;
    ownKeys(): (string | symbol)[];
    /** @param {object} blank @param {string | symbol} key */
    getOwnPropertyDescriptor(blank: object, key: string | symbol): TypedPropertyDescriptor<any> | undefined;
    getPrototypeOf(): object | null;
    defineProperty(): boolean;
    setPrototypeOf(): boolean;
    preventExtensions(): boolean;
}
