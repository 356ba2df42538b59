/** @param {number} number */
export declare const recordName: (number: number) => string;
/** Matches the name of a record, in JavaScript and in PostgreSQL. */
export declare const RECORD_NAME: RegExp;
/** Returns the numbers of the records among a folder's files, in ascending order. @param {string[]} files */
export declare const recordNumbers: (files: string[]) => number[];
/** @param {string} file */
export declare const isNameFile: (file: string) => boolean;
/** @param {string[]} files */
export declare const newestNameFile: (files: string[]) => string | undefined;
/** Names a marker: an empty file that proves that the state with this number was committed. @param {number} number */
export declare const markerName: (number: number) => string;
/** @param {string} file */
export declare const isMarker: (file: string) => boolean;
/** Returns the number of the newest marker, or 0. @param {string[]} files */
export declare const newestMarker: (files: string[]) => number;
/** Returns the marks among the files beside store/id, oldest first. @param {string[]} files */
export declare const markFiles: (files: string[]) => string[];
