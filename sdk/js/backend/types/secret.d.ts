/** Returns the ID of the app whose first secret this is: the secret's SHA-256 hash in hex. @param {string} secret */
export declare const appOf: (secret: string) => string;
/** Removes white space, byte order marks and zero-width spaces from both ends. @param {string} text */
export declare const trim: (text: string) => string;
/**
 * Returns the possible readings of a secret's text. The first has no stray white space or encoding marks. The others are less cleaned,
 * because an existing app may have such a secret. It throws for a text that is blank, too long, or in an encoding that it cannot undo.
 * @param {string} text @param {boolean} [exact] whether the text is the only reading
 */
export declare function readSecret(text: string, exact?: boolean): string[];
/** The warning that a secret was used without its stray white space or encoding marks. */
export declare const SECRET_WAS_CLEANED: string;
/**
 * For each secret's text that has several readings, the one with which a backend of this process last attached. `issueToken` contacts
 * no node, so it uses the same reading in order to sign for the same app.
 * @type {Map<string, string>}
 */
export declare const attachedReadings: Map<string, string>;
/**
 * Steps through the readings of a backend's secret, which differ in stray white space and encoding marks, until a node accepts one. The
 * cleaned reading comes last, so an app that exists under an uncleaned one stays in use.
 */
export declare class SecretSearch {
    #private;
    /** @param {string} text @param {boolean} [exact] */
    constructor(text: string, exact?: boolean);
    get current(): string;
    /** Whether the node must not create an app for the current reading. That is so while further readings are left to try. */
    get existingApp(): boolean;
    /** Moves to the next reading after a rejection, and reports whether there is one. */
    advance(): boolean;
    /**
     * Keeps only the reading that a node has accepted, because the backend's rooms belong to its app. If the secret had several readings, it
     * logs a warning once, and adds the accepted one to `attachedReadings`.
     * @param {Pick<Console, "warn">} log
     */
    settle(log: Pick<Console, "warn">): void;
}
