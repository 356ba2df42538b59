export type Shape = "number" | "string" | "boolean" | "list" | "map" | "null" | "undefined" | "unknown" | Fields;
export type Fields = {
    [field: string]: Shape;
};
export type Addition = {
    path: string;
    owner: Record<string, unknown>;
    field: string;
    value: unknown;
};
/** @param {unknown} value @param {boolean} [isNested] @returns {Shape} */
export declare function shapeOf(value: unknown, isNested?: boolean): Shape;
/** Returns the shape of a room that was saved with only its top-level field names. @param {string[]} fields @returns {Shape} */
export declare const shapeOfFields: (fields: string[]) => Shape;
/** The differences between the shape with which a state was saved and the class's initial state, as far as they affect that state. */
export declare class ShapeChange {
    #private;
    /** The fields that the class has gained, and the state lacks. @type {Addition[]} */
    added: Addition[];
    /** The paths of the fields that the class has lost, and the state still has. @type {string[]} */
    removed: string[];
    /** The paths of missing fields that the class may have gained, or the game may have deleted. @type {string[]} */
    doubtful: string[];
    /** Describes each field whose saved value lacks the class's new type. @type {string[]} */
    retyped: string[];
    /** @param {unknown} state @param {Shape} before @param {Shape} after @param {unknown} first the initial state */
    constructor(state: unknown, before: Shape, after: Shape, first: unknown);
    /**
     * Discards the differences that another initial state of the same class lacks, because those are random. It reports whether all
     * initial states had the same shape.
     * @param {unknown} state @param {() => unknown} construct returns a new initial state
     * @param {boolean} isConverted a converted state loads despite a conflict
     */
    confirm(state: unknown, construct: () => unknown, isConverted: boolean): boolean;
    /** Why the state cannot be read without a migration, or undefined if it can. */
    get conflict(): string | undefined;
    /** Reports whether a migration has left no old type, and has dealt with a lost or gained field. @param {ShapeChange} unmigrated */
    isConvertedFrom(unmigrated: ShapeChange): boolean;
    /** Gives the new fields their initial values, in place. */
    fill(): void;
}
