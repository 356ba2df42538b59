import { serve } from "@trunkline/rooms";
import { rooms } from "./rooms.ts";
import { store } from "./store.ts";

serve(rooms, { store });
