/**
 * Returns a Pool for postgresBucket, with timeouts. The URL means the same as for `psql` and `trunkline store`, including sslmode,
 * sslrootcert, channel_binding, and several hosts with target_session_attrs. An invalid URL throws a TypeError.
 * @template Pool
 * @param {{ Pool: new (options: any) => Pool, Client: new (options: any) => unknown }} pg the default export of the pg package
 * @param {string} url such as postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full
 * @param {Record<string, unknown>} [options] further options of the Pool, such as `max`, which override the URL
 * @returns {Pool}
 */
export declare function openPostgresPool<Pool>(pg: {
    Pool: new (options: any) => Pool;
    Client: new (options: any) => unknown;
}, url: string, options?: Record<string, unknown>): Pool;
