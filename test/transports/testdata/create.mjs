// Creates a room with the options in the environment variable CREATE_OPTIONS, and prints the room's ID.

import { createRoom } from "../../../sdk/js/client/api.js";

process.stdout.write(await createRoom(JSON.parse(process.env.CREATE_OPTIONS)));
