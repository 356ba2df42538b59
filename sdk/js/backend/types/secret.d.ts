/** Returns the ID of the app whose first secret this is. @param {string} secret */
export declare const appOf: (secret: string) => string;
/** Removes white space, byte order marks and zero-width spaces from both ends. @param {string} text */
export declare const trim: (text: string) => string;
/**
 * Returns the secrets that a text may stand for, the likeliest first. The others can belong to an app that exists already.
 * @param {string} text @param {boolean} [exact] whether the text is the only reading
 */
export declare function readSecret(text: string, exact?: boolean): string[];
/** The warning for a text with several readings. */
export declare const SECRET_WAS_CLEANED: string;
