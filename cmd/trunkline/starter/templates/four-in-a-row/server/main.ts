import { serve } from "@trunkline/rooms";
import { rooms } from "./rooms.ts";
import { store } from "./store.ts";

serve(rooms, { store, functionTimeout: 15_000 }); // a function that hangs fails, instead of blocking its room
