export type Path = (string | number)[];
export type Patch = [path: Path] | [path: Path, value: unknown] | [path: Path, start: number, count: number, items: unknown[]];
export type Splice = [start: number, count: number, items: unknown[]];
/**
 * Returns the patches that turn one value into another. Parts that both share cost nothing.
 * @template [Substitute=never]
 * @param {unknown} before @param {unknown} after @param {Path} [path] begins each patch's path
 * @param {(before: unknown, after: unknown, path: Path) => Substitute | undefined} [intercept] may return a substitute for the patches of a nested object or array
 * @returns {(Patch | Substitute)[]}
 */
export declare function diff<Substitute = never>(before: unknown, after: unknown, path?: Path, intercept?: (before: unknown, after: unknown, path: Path) => Substitute | undefined): (Patch | Substitute)[];
export type Output = {
    patches: unknown[];
    intercept?: (before: unknown, after: unknown, path: Path) => unknown;
};
/**
 * Returns a copy with patches applied. It shares all unchanged parts, so that React can skip them, and copies each changed one only once.
 * @param {unknown} root @param {Patch[]} patches @returns {any}
 */
export declare function apply(root: unknown, patches: Patch[]): any;
