import { userOf } from "@trunkline/client";

/** @typedef {(renew: boolean) => string | Promise<string>} TokenSource */

/** The user whom a game acts as. It keeps the game's sessions from following a token source to another user, as after a login in another tab. */
export class Identity {
  /** Whether `user` is fixed. Otherwise, the next token decides. */
  #isBound;

  /** @param {string} user "" if nobody is logged in yet */
  constructor(user) {
    this.user = user;
    this.#isBound = Boolean(user);
  }

  /** Lets later sessions belong to another user. Existing sessions keep theirs. */
  release() {
    this.#isBound = false;
  }

  /**
   * Returns the token function for one new session. For another user's token it throws with status 401, so the session closes
   * without having presented that token.
   * @param {TokenSource} source
   * @returns {TokenSource}
   */
  guard(source) {
    let owner = this.#isBound ? this.user : "";
    return async (renew) => {
      const token = await source(renew), user = userOf(token);
      if (!user) return token; // the session handles a logout, and the node an invalid token
      owner ||= this.#bind(user);
      if (user !== owner) throw Object.assign(new Error("The login has changed; reload to continue"), { status: 401 });
      return token;
    };
  }

  /** @param {string} user */
  #bind(user) {
    if (!this.#isBound) this.user = user;
    this.#isBound = true;
    return this.user;
  }
}
