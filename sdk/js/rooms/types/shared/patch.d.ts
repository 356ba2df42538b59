export type Path = (string | number)[];
export type Patch = [path: Path] | [path: Path, value: unknown] | [path: Path, start: number, count: number, items: unknown[]];
/** Returns the patches that turn one value into another. Parts that both share cost nothing. @param {unknown} before @param {unknown} after */
export declare function diff(before: unknown, after: unknown): Patch[];
/**
 * Returns a copy with a patch applied. It shares all unchanged parts, so that React can skip them.
 * @param {any} value @param {Patch} patch @param {number} [depth] how much of the path leads to `value`
 * @returns {any}
 */
export declare function apply(value: any, patch: Patch, depth?: number): any;
