/** @import { Session } from "@trunkline/backend" */
/** @import { Down } from "../../shared/protocol.js" */

/** Returns a message's fields as JSON, without the braces. @param {Down} message */
export const fieldsOf = (message) => JSON.stringify(message).slice(1, -1);

/** Sends the messages of one round. Consecutive sessions often get the same message, and then share its encoding to bytes. */
export class Sender {
  /** @type {string[]} */
  #fields = [];
  #text = "";
  /** @type {Buffer | undefined} */
  #bytes;

  /** Sends a message unless it is empty. @param {Session} session @param {string[]} fields each is JSON without braces, or "" */
  send(session, fields) {
    if (fields.length === this.#fields.length && fields.every((field, i) => field === this.#fields[i])) {
      if (this.#text) session.send(this.#bytes ??= Buffer.from(this.#text));
      return;
    }

    const joined = fields.reduce((all, field) => all && field ? `${all},${field}` : all || field, "");
    this.#fields = fields;
    this.#text = joined && `{${joined}}`;
    this.#bytes = undefined;
    if (joined) session.send(this.#text); // a session copies bytes, so text is cheaper for a message that may be unique
  }
}
