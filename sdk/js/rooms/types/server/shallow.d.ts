/** @param {any} object @returns {any} */
export declare function shallowCopy(object: any): any;
/** @param {any} a @param {any} b */
export declare function isShallowEqual(a: any, b: any): boolean;
/** Gives an object its original content, including the order of its keys. @param {any} object @param {any} original */
export declare function reset(object: any, original: any): void;
/** Calls `visit` for each object that is directly in a container. @param {any} container @param {(part: any, key: any) => void} visit */
export declare function forEachObject(container: any, visit: (part: any, key: any) => void): void;
