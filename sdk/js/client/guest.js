// The tokens of a guest whom several rooms share.

import { post } from "./api.js";
import { newUser, remembered } from "./remember.js";
/** @import { App } from "./api.js" */
/** @import { Guest } from "./remember.js" */

/**
 * Returns a function for the `token` option, which logs in as a guest and renews that login. Without `remember`, the login lasts as
 * long as the function. If the cluster no longer accepts it, the function throws an error with status 401, which closes a room.
 * @param {App & Guest} options
 * @returns {(renew: boolean) => Promise<string>}
 */
export function guestTokens(options) {
  let token = "";
  /** The request in flight. All sessions of a guest renew at the same time. @type {Promise<string> | undefined} */
  let pending;

  /** @param {boolean} renew @returns {Promise<string>} */
  async function fetchToken(renew) {
    if (options.remember) return remembered(options, renew ? token : "");
    if (!token) return newUser({ ...options, remember: true }); // requests a renewable token, but stores nothing
    if (!renew) return token;
    return (await post(options, "renew", 5000, "{}", { Authorization: token })).token;
  }

  return async (renew) => token = await (token && !renew ? fetchToken(false) : pending ??= fetchToken(renew).finally(() => pending = undefined));
}
