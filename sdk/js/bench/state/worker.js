// Measures one row with one release. The arguments are the row's name and the fields of a Source. It answers each message with a sample.

import { ROWS, useManyShapes } from "./rows.js";
import { importSDK } from "./sdk.js";

const [name, root, lobby] = process.argv.slice(2), row = ROWS.find((each) => each.name === name);
if (!row) throw new Error(`unknown row "${name}"`);

const sdk = await importSDK({ root, lobby });
await useManyShapes(sdk);
const sample = await row.prepare(sdk);
for (let warmup = 0; warmup < 2; warmup++) await sample();

process.on("disconnect", () => process.exit());
process.on("message", async () => process.send?.(await sample()));
process.send?.(0);
