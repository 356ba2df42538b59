import { serve } from "@trunkline/backend";
import { handlers } from "./rooms.ts";
import { settings } from "./settings.ts";

// After a crash, a spare backend takes over when `grace` has passed, and the matches are rewound by up to `saveEvery`.
const backend = serve({ ...settings, grace: 200, saveEvery: 1000, releaseAfter: 30_000 }, handlers);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
