// A backend that echoes each message. Its arguments are the node's address, the app's secret and a CA file.
import { readFileSync } from "node:fs";
import { serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, caFile] = process.argv.slice(2);
serve({ nodes, secret, tls: { ca: readFileSync(caFile) } }, { message: (_, session, data) => session.send(data) });
