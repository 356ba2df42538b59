// A Hocuspocus server that expects a token as each client's first message.
import { Server } from "@hocuspocus/server";

// Server.listen ignores the option `address` in version 3.4.4, and would listen on all interfaces.
const { httpServer } = new Server({ async onAuthenticate() {} });
httpServer.listen(Number(process.env.PORT), process.env.HOST, () => console.log("listening"));
