/** @param {string} owner such as "task" @param {unknown} options @param {string[]} names */
export declare function checkOptions(owner: string, options: unknown, names: string[]): void;
/** @param {string} name @param {unknown} value */
export declare function checkCount(name: string, value: unknown, max?: number): number;
