/**
 * Describes a room for the log, such as `"bag:ann" (2k47s1we1hbkl)`. Clients choose the name, so it is quoted.
 * @param {string} id @param {string} name is empty if only the ID is known
 */
export declare function labelOf(id: string, name: string): string;
