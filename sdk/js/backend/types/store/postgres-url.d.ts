import tls from "node:tls";
export type Parameters = Record<string, string | undefined>;
/**
 * Returns the options for a Client of pg, the values of its `ssl` option in the order in which to try them, and the URL's connect_timeout.
 * @param {string} url
 */
export declare function parsePostgresURL(url: string): {
    client: {
        host: string;
        port: string | undefined;
        user: string | undefined;
        password: string | undefined;
        database: string | undefined;
        application_name: string | undefined;
        options: string | undefined;
        sslnegotiation: string | undefined;
        enableChannelBinding: boolean;
    };
    sslChoices: (false | tls.ConnectionOptions)[] | boolean[];
    connectTimeoutMs: number;
};
