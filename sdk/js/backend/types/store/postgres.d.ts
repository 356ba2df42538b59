import type { Bucket } from "./store.js";
export type PostgresPool = {
    query(text: string, values: any[]): Promise<{
        rows: any[];
    }>;
};
export type PostgresOptions = {
    /**
     * separates the stores that share a table, such as "chess". It has at most 1,024 bytes
     */
    prefix?: string;
    /**
     * the table's name in lower case, optionally after a schema and a dot. The default is "trunkline_files"
     */
    table?: string;
};
/**
 * Returns a bucket in a table of PostgreSQL. Its first call creates the table if that is missing, closes it to public roles, and
 * refuses a database that could lose or hide a commit. Calls that wait for a connection share one statement, so many rooms need only a
 * small pool.
 * @param {PostgresPool} pool @param {PostgresOptions} [options] @returns {Bucket}
 */
export declare function postgresBucket(pool: PostgresPool, options?: PostgresOptions): Bucket;
