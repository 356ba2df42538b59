// The playground: two players in one room, and HTTP requests to it. The players stay connected while the tab shows other pages.

import { h } from "./dom.js";
import { Player } from "./player.js";
import { clearRequest, requestCard } from "./requester.js";
import { SNIPPETS } from "./snippets.js";
import { redraw, state, withQuery } from "./state.js";
import { appName, count, field, form, noBackendAdvice } from "./widgets.js";

const windowNumber = 10 + Math.floor(Math.random() * 90); // distinguishes the players of several windows
const players = ["Ann", "Bob"].map((name) => new Player(`${name}-${windowNumber}`));

let app;
let room = "lobby";
let language = "JavaScript";

export function enter(parameters) {
  const { apps, dev } = state.viewer;
  const findApp = (id) => apps.find(({ appId }) => appId === id);
  const defaultApp = apps.find(({ name }) => name === "dev") ?? apps[0];
  const nextApp = /^[0-9a-f]{64}$/.test(parameters.app) ? parameters.app : (findApp(state.app || app) ?? defaultApp)?.appId;
  const nextRoom = parameters.room || room;
  if (nextApp === app && nextRoom === room) return;
  [app, room] = [nextApp, nextRoom];
  for (const player of players) player.leave();
  clearRequest();
  if (dev) players[0].join(app, room); // in production, following a link must not add a player to a room
}

export function view() {
  if (!app) return h("section.muted", "No app exists yet. Run 'trunkline apps create', and reload this page.");
  const { backends, samples } = state.live;
  const lacksBackend = backends.length === samples.at(-1).backends && !backends.some(({ appId }) => appId === app);
  const changeRoom = (fields) => location.assign(withQuery("#play", { ...fields, app }));
  return [
    h("section",
      form(changeRoom,
        h("span.muted", `App ${appName(app)}, room`),
        field("room", "Room name or ID", { value: room, required: true }),
        h("button", "Change room")),
      lacksBackend ? noBackendAdvice() : h("p.muted",
        "Kill the backend or drop a connection, and keep typing. ",
        h("a", { href: withQuery("#room", { room, app }) }, "See who is in this room."))),
    players.map(playerCard),
    requestCard(app, room),
    codeCard(),
  ];
}

function playerCard(player, index) {
  const connected = player.status === "connected";
  const closed = player.status === "closed";
  const waiting = connected && player.room.waiting;
  const status = closed ? "not joined" : waiting ? `waiting: ${waiting.replace("-", " ")}` : player.status;
  function send({ message }, formElement) {
    player.send(message);
    formElement.reset();
  }
  return h("section.half", { id: `player-${index + 1}` },
    h("div.row",
      h("b", player.name),
      h("span.status.dot.grow", { class: closed ? "muted" : connected && !waiting ? "good" : "bad" }, status),
      h("button.compact", { disabled: !connected, onclick: () => player.dropConnection() }, "Drop connection"),
      closed
        ? h("button.compact.primary", { onclick: () => player.join(app, room) }, "Join")
        : h("button.compact", { onclick: () => player.leave() }, "Leave")),
    h("div.log", { role: "log" }, h("div",
      player.log.map(({ kind, text }) => h("div", { class: kind }, text)),
      player.waitingForBackend && h("div.note", `Waiting for the backend to acknowledge ${count(player.room.buffered, "byte")}…`))),
    form(send,
      field("message", "Message", { disabled: closed, required: true }),
      h("button.primary", { disabled: closed }, "Send")));
}

function codeCard() {
  const { clientUrl: url, dev } = state.viewer;
  function tab(name) {
    function onclick() {
      language = name;
      redraw();
    }
    return h("button", { "aria-current": name === language, onclick }, name);
  }
  return h("section",
    h("h2", "Join this room from your own code"),
    h("nav", Object.keys(SNIPPETS).map(tab)),
    h("pre", SNIPPETS[language]({ url, app, room, dev }).trim()));
}
