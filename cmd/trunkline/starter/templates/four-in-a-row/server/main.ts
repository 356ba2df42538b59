import { serve } from "@trunkline/backend";
import { handlers } from "./rooms.ts";
import { settings } from "./settings.ts";

const backend = serve({ ...settings, releaseAfter: 10_000 }, handlers);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
