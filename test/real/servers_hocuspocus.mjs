// A Hocuspocus server that checks its own token, and that the document is the room.
import { Server } from "@hocuspocus/server";

const { httpServer } = new Server({
  async onAuthenticate({ token, documentName, requestHeaders }) {
    if (token !== "own") throw new Error("wrong token");
    if (documentName !== decodeURIComponent(requestHeaders.get("trunkline-room"))) throw new Error("wrong room");
  },
});
// It listens itself, because the test needs one address.
httpServer.listen(Number(process.env.PORT), process.env.HOST, () => console.log("listening"));
