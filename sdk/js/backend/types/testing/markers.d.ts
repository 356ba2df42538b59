/**
 * Makes and recognizes the kit's own messages, which neither handlers nor tests see. A marker follows a session's earlier messages, so
 * its arrival shows that those have arrived, including the unreliable ones. sdk/sdktest/markers.go is its twin.
 */
export declare class Markers {
    #private;
    /** The number of the latest marker, or 0 before the first. */
    latest: number;
    /** Returns the bytes of the latest marker: the kit's prefix, followed by the marker's number. */
    encode(): Buffer;
    /** Returns the number of a marker, or undefined for any other message. @param {Buffer} message */
    decode(message: Buffer): number | undefined;
}
