// The login exchanges a one-time code, a share link's token or an app's secret for a cookie. The page stores none of them.

import { h } from "./dom.js";
import { request, runAction, update } from "./state.js";
import { restartStream } from "./stream.js";
import { field, form } from "./widgets.js";

export const logIn = (credential) => runAction(async () => {
  await request("POST", "console/login", credential);
  update({ live: undefined });
  await restartStream();
});

export const logOut = () => runAction(async () => {
  await request("DELETE", "console/login");
  location.reload(); // also disconnects the playground's players
});

export function loginForm() {
  return h("section.login",
    h("h1", "Log in"),
    h("p", "To see the whole cluster, run ", h("code", "trunkline console"), " and open the printed link."),
    h("p", "To see one app, enter the app's secret."),
    form(logIn, field("appSecret", "App secret", { type: "password", required: true }), h("button.primary", "Log in")),
    !isSecureContext && h("p.bad", "This connection is unencrypted. Use HTTPS or an SSH tunnel unless you trust the network."));
}
