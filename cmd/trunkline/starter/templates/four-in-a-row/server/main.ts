import { serve } from "@trunkline/rooms";
import { handlers } from "./rooms.ts";
import { store } from "./store.ts";

serve(handlers.kinds, { store });
