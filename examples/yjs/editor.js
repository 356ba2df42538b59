// A collaborative editor from CodeMirror and y-websocket. Only the login and the URL are Trunkline's.
import { EditorView, keymap, placeholder } from "@codemirror/view";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import { WebsocketProvider } from "y-websocket";
import { Doc } from "yjs";
import { login } from "../../sdk/js/client/client.js";

const NODE = "localhost:8080";
const APP = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736"; // the app of `trunkline dev`

const [parent, state] = document.querySelectorAll("#editor, #state");
const room = new URLSearchParams(location.search).get("room") || "notes";

login({ nodes: `http://${NODE}`, app: APP, remember: true }).then((token) => {
  const doc = new Doc();

  // Sync the document with its room. disableBc turns off the BroadcastChannel, by which two windows of one browser would bypass the server.
  const provider = new WebsocketProvider(`ws://${NODE}/room`, encodeURIComponent(room), doc, { params: { token }, disableBc: true });
  provider.on("sync", (synced) => {
    state.textContent = synced ? `Connected to the room "${room}".` : "Waiting for the server. Keep typing.";
  });

  // Give this user a guest name and a color from the document's client ID. The other editors show both at the user's cursor.
  const hue = doc.clientID % 360;
  provider.awareness.setLocalStateField("user", { name: `Guest ${hue}`, color: `hsl(${hue} 70% 40%)`, colorLight: `hsl(${hue} 70% 40% / .2)` });

  const shared = yCollab(doc.getText(), provider.awareness);
  const extensions = [shared, keymap.of(yUndoManagerKeymap), EditorView.lineWrapping, placeholder("Write something")];
  const editor = new EditorView({ parent, extensions });
  editor.focus();
});
