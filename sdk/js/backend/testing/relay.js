import { once } from "node:events";
import { connect, createServer } from "node:net";
import { HOST } from "./node.js";
/** @import { AddressInfo, Socket } from "node:net" */
/** @import { PlayerRegions } from "./regions.js" */

/** A local TCP proxy that carries a test backend's tunnel to the node, and counts the backend's data, until it is cut to fake a crash. */
export class Relay {
  /** The number of chunks of data that the relay has received from the backend. It keeps rising, because the backend sends heartbeats. */
  reads = 0;
  #server;
  /** @type {Set<Socket>} */
  #sockets = new Set();
  #isCut = false;

  /** @param {number} port the node's tunnel port @param {PlayerRegions} regions @param {() => void} onRead */
  constructor(port, regions, onRead) {
    this.#server = createServer({ noDelay: true }, (backend) => {
      if (this.#isCut) return void backend.destroy();
      const node = connect({ port, host: HOST, noDelay: true });
      for (const socket of [backend, node]) {
        this.#sockets.add(socket);
        socket.on("error", () => {}); // "close" follows
        socket.on("close", () => [backend, node].forEach((each) => each.destroy()));
      }

      backend.pipe(node).pipe(regions.rewriter()).pipe(backend);
      backend.on("data", () => {
        this.reads++;
        onRead();
      });
    });
  }

  /** Starts listening on a free local port, and returns the address that the backend dials in place of the node's. */
  async listen() {
    await once(this.#server.listen(0, HOST), "listening");
    return `${HOST}:${/** @type {AddressInfo} */ (this.#server.address()).port}`;
  }

  /** Ends all connections, and refuses new ones. It keeps the port, so that the backend cannot reach another test's relay. */
  cut() {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.#server.close();
  }
}
