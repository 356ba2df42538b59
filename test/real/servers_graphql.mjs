// A graphql-ws server that publishes each mutation to all subscriptions.
import { EventEmitter, on } from "node:events";
import { buildSchema } from "graphql";
import { useServer } from "graphql-ws/use/ws";
import { WebSocketServer } from "ws";

const schema = buildSchema(`
  type Query { unused: Boolean }
  type Mutation { edit(text: String!): Boolean }
  type Subscription { edited: String }`);
const events = new EventEmitter();
const roots = {
  mutation: { edit: ({ text }) => events.emit("edit", text) },
  subscription: {
    async *edited() {
      for await (const [edited] of on(events, "edit")) yield { edited };
    },
  },
};
const server = new WebSocketServer({ host: process.env.HOST, port: Number(process.env.PORT), path: "/graphql" }, () => console.log("listening"));
useServer({ schema, roots }, server);
