import { serve } from "@trunkline/rooms";
import { rooms } from "./rooms.ts";

serve(rooms, { login: { anonymous: true, nickname: true } });
