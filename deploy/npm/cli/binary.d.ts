/**
 * Returns the path of the program `trunkline` for this system, or the value of the variable `TRUNKLINE` if that is set. Throws an error
 * that says what to do if the program is not installed.
 */
export function binaryPath(): string;
