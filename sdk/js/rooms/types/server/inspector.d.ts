import type { Host } from "./host.js";
/** @param {Request} request */
export declare function isInspection(request: Request): boolean;
/** @param {Host} host @param {Request} request from a server */
export declare function inspect(host: Host, request: Request): Promise<Response>;
