// Logs guests in, and keeps a login across reloads and tabs.

import { checkOptions, post } from "./api.js";
import { decodeText } from "./runtime.js";
/** @import { App } from "./api.js" */

/**
 * @typedef {object} Guest
 * @property {string} [nickname] the player's name. A remembered player keeps the user ID when it changes
 * @property {boolean | "tab"} [remember] stay the same user after a reload: in all tabs if true, or only in this one
 */

/**
 * A token, and when it arrived by this machine's clock, which may differ from the node's. `tokens` has the last rejected tokens, which a
 * cluster accepts again once it is restored from a snapshot.
 * @typedef {{ token: string, at: number, tokens?: string[] }} Saved
 */

/** The logins that could not be written to the browser's storage, by storage and key. @type {Record<string, Saved | undefined>} */
const unsaved = {};
/** Whether a node has issued or renewed each login since the page was loaded, by storage and key. @type {Record<string, boolean>} */
const confirmed = {};
/** The promise of this page's latest `inTurn` task: a login, renewal or logout. The next task waits for it. @type {Promise<unknown>} */
let lastChange = Promise.resolve();

/**
 * Returns the claims of a token without verifying it, or an empty object if it is malformed.
 * @param {string} token
 * @returns {Record<string, any>}
 */
export function claimsOf(token) {
  try {
    const text = atob(token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/"));
    return { ...JSON.parse(decodeText(Uint8Array.from(text, (c) => c.charCodeAt(0)))) };
  } catch {
    return {};
  }
}

/**
 * Returns the user ID in a token from `login` or from your own server, or "" if the token is malformed. It needs no connection and does
 * not verify the token, so a server must not trust the result.
 * @param {string} token
 * @returns {string}
 */
export const userOf = (token) => claimsOf(token).sub ?? claimsOf(token).id ?? "";

/** Returns an object that reads and writes an app's login in the browser. @param {string} app @param {Guest["remember"]} [remember] */
function slotOf(app, remember) {
  const storage = remember === "tab" ? "sessionStorage" : "localStorage", key = "trunkline login " + String(app).toLowerCase();
  const name = storage + key;
  return {
    name,
    /** @returns {Saved | undefined} */
    read() {
      try {
        const saved = unsaved[name] ?? JSON.parse(globalThis[storage][key]);
        if (/^[\w.-]+$/.test(saved.token) && userOf(saved.token)) return saved;
      } catch { /* the storage is blocked, empty or corrupt */ }
    },
    /** @param {Saved} [saved] */
    write(saved) {
      unsaved[name] = saved;
      try {
        if (saved) globalThis[storage].setItem(key, JSON.stringify(saved));
        else globalThis[storage].removeItem(key);
        delete unsaved[name];
      } catch { /* the storage is blocked or full, so the login lasts as long as the page */ }
    },
  };
}

/**
 * Runs a task after the earlier ones of this page, under a lock that all tabs share. It runs the task without the lock on a page
 * without HTTPS, which has no locks, and in a browser that blocks storage, which refuses them.
 * @template T @param {() => Promise<T>} task
 * @returns {Promise<T>}
 */
function inTurn(task) {
  /** @type {Promise<T> | undefined} */
  let result;
  const once = () => result ??= task();
  return lastChange = lastChange.catch(() => {}).then(() => globalThis.navigator?.locks?.request("trunkline login", once)).then(once, once);
}

/** @param {App & Guest} options @returns {Promise<string>} */
export const newUser = async ({ nickname, remember, ...app }) =>
  (await post(app, nickname ? "login/nickname" : "login/anonymous", 5000,
    JSON.stringify({ nickname, renewable: remember ? true : undefined }))).token;

/**
 * Returns the remembered user's token, and saves any new one. It renews the token after each page load (the cluster may no longer accept
 * it), after half its lifetime, for a new nickname, and if it is `old`. It creates a user if none is saved, or most nodes reject the
 * token. After a temporary failure it returns the saved token, but throws if that token has expired or is `old`. While the login method is
 * off, it throws and keeps the user.
 * @param {App & Guest} options
 * @param {string} [old] a token that must be replaced
 * @returns {Promise<string>}
 */
export const remembered = (options, old) => inTurn(async () => {
  const { nickname } = options, slot = slotOf(options.app, options.remember), saved = slot.read();
  let token;
  if (saved) {
    const { iat, exp, name } = claimsOf(saved.token);
    const used = saved.token === old ? 1 : Math.abs(Date.now() - saved.at) / 1000 / (exp - iat); // the share of its lifetime
    if (confirmed[slot.name] && used < 0.5 && (!nickname || nickname === name)) return saved.token;

    const tokens = [saved.token, ...saved.tokens ?? []];
    for (const candidate of tokens) {
      try {
        token ??= (await post(options, "renew", 5000, JSON.stringify({ nickname }), { Authorization: candidate })).token;
      } catch (error) {
        const { code, status } = /** @type {{ code?: string, status: number }} */ (error);
        if ((!code || status >= 429) && used < 1) return saved.token;
        if (code !== "not_renewable") throw error;
        saved.tokens = tokens.slice(0, 3);
      }
    }
  }

  if (!token) {
    token = await newUser(options);
    const other = slot.read()?.token; // without a lock, another tab may have been faster
    if (other && other !== saved?.token) return other;
  }

  slot.write({ ...saved, token, at: Date.now() });
  confirmed[slot.name] = true;
  return token;
});

/**
 * Logs in, anonymously or with a nickname, and returns a token. Each call creates a new user, unless `remember` is set: then it
 * returns the remembered user's current token, usually without a request.
 * @param {App & Guest} options
 * @returns {Promise<string>}
 */
export async function login(options) {
  checkOptions(options, "nodes, app, nickname, remember");
  return options.remember ? remembered(options) : newUser(options);
}

/**
 * Forgets the app's remembered login, so that the next one creates a new user. Open rooms stay connected.
 * @param {{ app: string }} options
 * @returns {Promise<void>}
 */
export const logout = ({ app }) => inTurn(async () => {
  slotOf(app).write();
  slotOf(app, "tab").write();
});
