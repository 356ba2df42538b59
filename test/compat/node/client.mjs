// A client that uses the published @hathora/client-sdk to log in, create lobbies and exchange messages.
//
//   API_BASE   replaces https://api.hathora.dev, which is built into the SDK
//   APP_ID

import { HathoraClient } from "@hathora/client-sdk";
import { hex, runCommands, emit, unhex } from "./talk.mjs";

const { API_BASE, APP_ID } = process.env;

const original = globalThis.fetch;
globalThis.fetch = async (url, options) => {
  const response = await original(String(url).replace("https://api.hathora.dev", API_BASE), options);
  emit("fetched", { path: new URL(url).pathname, status: response.status });
  return response;
};

const client = new HathoraClient(APP_ID);
let token;
let connection;

emit("ready");
runCommands({
  async login({ nickname }) {
    token = nickname === undefined ? await client.loginAnonymous() : await client.loginNickname(nickname);
    return { token, claims: HathoraClient.getUserFromToken(token) };
  },
  async createPublic({ region, initialConfig }) {
    return { room: await client.createPublicLobby(token, { region, initialConfig }) };
  },
  async createPrivate({ initialConfig }) {
    return { room: await client.createPrivateLobby(token, { initialConfig }) };
  },
  async lobbies({ region }) {
    return { lobbies: await client.getPublicLobbies(token, region) };
  },
  async details({ room }) {
    return { details: await client.getConnectionDetailsForRoomId(room) };
  },
  async connect({ room, token: other }) {
    connection = await client.newConnection(room);
    connection.onMessage((data) => emit("received", { hex: hex(data) }));
    connection.onClose(({ code, reason }) => emit("closed", { code, reason }));
    await connection.connect(other ?? token);
  },
  write: ({ hex: bytes }) => connection.write(unhex(bytes)),
  writeJson: ({ value }) => connection.writeJson(value),
  disconnect: ({ code }) => connection.disconnect(code),
});
