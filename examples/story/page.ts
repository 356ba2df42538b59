import { type Handle, connect, isRefusal } from "@trunkline/rooms/client";
import type { Board, Story, rooms } from "./rooms.ts";

const MOVE_EVERY_MS = 50;
/** The words so far of each story that is being written. */
const drafts = new Map<string, string[]>();
const cursors = new Map<string, { x: number; y: number }>();

async function main() {
  const { nodes, app, name }: { nodes: string; app?: string; name?: string } = await (await fetch("/config")).json();
  if (!name) return showLogin();
  $("#logout").hidden = false;
  $("#logout").onclick = () => attempt(post("/logout").then(() => location.reload()));

  // The client calls `token` again before the token expires.
  const game = await connect<typeof rooms>({ nodes, app, token: fetchToken });
  const board = game.board();
  board.subscribe(() => render(board, game.user));
  board.on("wrote", ({ story, index, word }) => {
    drafts.set(story, [...drafts.get(story)?.slice(0, index) ?? [], word]);
    renderStories(board);
  });
  board.on("moved", ({ user, ...point }) => {
    if (user !== game.user) cursors.set(user, point);
    renderCursors(board);
  });

  $("#buy").onclick = () => attempt(post("/checkout"));
  $("#request").onsubmit = (event) => {
    event.preventDefault();
    attempt(board.request(input("#prompt").value).then(() => input("#prompt").value = ""));
  };
  shareCursor(board);
}

function showLogin() {
  $("#login").hidden = false;
  $("#login").onsubmit = (event) => {
    event.preventDefault();
    const credentials = { name: input("#name").value, password: input("#password").value };
    attempt(post(event.submitter?.id === "signup" ? "/signup" : "/login", credentials).then(() => location.reload()));
  };
}

/** Sends only the latest position, one call at a time, so that no backlog builds up during an outage. */
function shareCursor(board: Handle<Board>) {
  let next: { x: number; y: number } | undefined, isSending = false;
  onpointermove = ({ clientX, clientY }) => next = { x: clientX / innerWidth, y: clientY / innerHeight };
  setInterval(async () => {
    if (!next || isSending) return;
    const point = next;
    [next, isSending] = [undefined, true];
    await board.move(point).catch(() => {}); // the next move replaces a lost one
    isSending = false;
  }, MOVE_EVERY_MS);
}

function render(board: Handle<Board>, self: string) {
  const { state, status, waiting, error } = board;
  $("#status").textContent = waiting ? "waiting for the server" : status;
  $("main").hidden = !state || status === "closed";
  if (error) $("#notice").textContent = isRefusal(error) ? `You were removed from the board: ${error.code}.` : error.message;
  if (status === "outdated") location.reload();
  if (!state) return;

  $("#credits").textContent = String(state.credits);
  $("#people").replaceChildren(...Object.entries(state.names).map(([user, name]) => {
    const button = (label: string, ban: boolean) => element("button", { onclick: () => attempt(board.remove({ user, ban })) }, label);
    return element("li", {}, name, ...state.isModerator && user !== self ? [button("Kick", false), button("Ban", true)] : []);
  }));
  renderStories(board);
  renderCursors(board);
}

function renderStories({ state }: Handle<Board>) {
  const stories = state?.stories ?? [];
  for (const id of drafts.keys()) if (!stories.some((story) => story.id === id && story.status === "writing")) drafts.delete(id);
  $("#stories").replaceChildren(...stories.map((story) =>
    element("article", { className: story.status }, element("h2", {}, `${story.author}: ${story.prompt}`), element("p", {}, textOf(story)))));
}

function textOf({ id, status, text }: Story) {
  if (status === "failed") return "The model failed, and the credit was refunded.";
  return drafts.get(id)?.join("") ?? text;
}

function renderCursors({ state }: Handle<Board>) {
  for (const user of cursors.keys()) if (!state?.names[user]) cursors.delete(user);
  $("#cursors").replaceChildren(...[...cursors].map(([user, { x, y }]) => {
    const cursor = element("span", {}, state?.names[user] ?? "");
    cursor.style.cssText = `left: ${100 * x}%; top: ${100 * y}%`;
    return cursor;
  }));
}

/** Returns "" after a logout, which closes the board. After an exception, the client tries again. */
async function fetchToken() {
  const response = await fetch("/token", { method: "POST", headers: { "Content-Type": "application/json" }, body: "{}" });
  if (response.status === 401) return "";
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

async function post(path: string, body = {}) {
  const response = await fetch(path, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

/** Shows the error if the action fails. */
function attempt(action: Promise<unknown>) {
  $("#notice").textContent = "";
  action.catch((error: Error) => $("#notice").textContent = error.message);
}

/** Strings become text nodes, so what users and the model write is never parsed as HTML. */
function element(tag: string, properties: Partial<HTMLElement>, ...children: (Node | string)[]) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

function find<T>(selector: string, type: new () => T) {
  const found = document.querySelector(selector);
  if (found instanceof type) return found;
  throw new Error(`the page has no ${selector}`);
}
const $ = (selector: string) => find(selector, HTMLElement);
const input = (selector: string) => find(selector, HTMLInputElement);

attempt(main());
