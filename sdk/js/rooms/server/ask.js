// Sends and answers an `ask`, with which a room calls a method of another room that only reads. It is a GET request, which the node
// repeats after a crash and a rollout allows.

import { Refusal } from "../shared/errors.js";
import { decodeUse } from "./posts.js";
/** @import { Caller, Room } from "@trunkline/backend" */
/** @import { Outcome } from "../shared/protocol.js" */
/** @import { Host } from "./host.js" */

/** The HTTP status with which a room refuses an `ask`. It is an error, so that the request does not put a missing room into the store. */
const STATUS_OF_REFUSAL = 422;

/** @param {Room} room @param {string} target @param {string} question */
export async function askRoom(room, target, question) {
  if (target === room.name) throw new Error("a room cannot ask itself; call the method directly");
  const response = await room.fetch(target, `/?${new URLSearchParams({ ask: question })}`);
  if (!response.ok && response.status !== STATUS_OF_REFUSAL) throw new Error(`ask ${target}: status ${response.status}: ${await response.text()}`);

  const { value, refused, detail } = /** @type {Outcome} */ (await response.json());
  if (refused) throw new Refusal(refused, detail);
  return value;
}

/** @param {Host} host @param {Request} request @param {Caller} caller */
export async function answer(host, request, caller) {
  if (!caller.server) return new Response("only the app's rooms and servers can ask a typed room", { status: 403 });
  const use = request.method === "GET" && decodeUse(new URL(request.url).searchParams.get("ask") ?? "");
  if (!use) return new Response('ask a typed room with GET and ?ask=["method", argument, ...]', { status: 400 });

  const action = () => host.instance.method(use.method)(...use.args);
  const outcome = await host.runIfPresent({ name: use.method, action, returns: true, access: "read" });
  return Response.json(outcome, { status: outcome.refused ? STATUS_OF_REFUSAL : 200 });
}
