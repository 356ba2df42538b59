import { directoryBucket, serve } from "@trunkline/backend";
import { handlers } from "./rooms.ts";

const { NODE_URL, APP_SECRET, STORE_DIR } = process.env;
if (!NODE_URL || !APP_SECRET || !STORE_DIR) throw new Error("set NODE_URL, APP_SECRET and STORE_DIR, or use `npm run dev`");

const options = { nodes: NODE_URL.replace(/^http/, "ws"), secret: APP_SECRET, store: directoryBucket(STORE_DIR), releaseAfter: 10_000 };
const backend = serve(options, handlers);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
