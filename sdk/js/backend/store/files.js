// The names of the files in a store's folders.

/** @param {number} number */
export const recordName = (number) => String(number).padStart(16, "0");

/** Matches the name of a record, in JavaScript and in PostgreSQL. */
export const RECORD_NAME = /^[0-9]{16}$/;

/** Returns the numbers of the records among a folder's files, in ascending order. @param {string[]} files */
export const recordNumbers = (files) => files.filter((name) => RECORD_NAME.test(name)).sort().map(Number);

/** @param {string} file */
export const isNameFile = (file) => /^name(-\d{16})?$/.test(file);

/** @param {string[]} files */
export const newestNameFile = (files) => files.filter(isNameFile).sort().at(-1);

/** Names a marker: an empty file that proves that the state with this number was committed. @param {number} number */
export const markerName = (number) => `saved-${recordName(number)}`;

/** @param {string} file */
export const isMarker = (file) => /^saved-\d{16}$/.test(file);

/** Returns the number of the newest marker, or 0. @param {string[]} files */
export const newestMarker = (files) => Number(files.filter(isMarker).sort().at(-1)?.slice(-16) ?? 0);

/** Returns the marks among the files beside store/id, oldest first. @param {string[]} files */
export const markFiles = (files) => files.filter((file) => /^cluster-\d{10}$/.test(file)).sort();
