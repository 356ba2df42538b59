import { serve } from "@trunkline/rooms";
import { handlers } from "./rooms.ts";
import { store } from "./store.ts";

// After a crash, a spare backend takes over when `grace` has passed, and the matches are rewound by up to `saveEvery`.
serve(handlers.kinds, { store, grace: 200, saveEvery: 1000 });
