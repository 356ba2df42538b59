# One Durable Object class, stored in SQLite on the local disk. workerd.js supplies the directory and the address.
using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  services = [
    (name = "game", worker = (
      modules = [
        (name = "workerd-object.js", esModule = embed "workerd-object.js"),
        (name = "workload.js", esModule = embed "workload.js"),
      ],
      compatibilityDate = "2026-12-01",
      durableObjectNamespaces = [(className = "Game", uniqueKey = "game", enableSql = true)],
      durableObjectStorage = (localDisk = "data"),
      bindings = [(name = "GAMES", durableObjectNamespace = "Game")],
    )),
    (name = "data", disk = (writable = true)),
    # Without this line, workerd adds a service of this name that reaches public addresses.
    (name = "internet", network = (allow = [])),
  ],
  sockets = [(name = "http", http = (), service = "game")],
);
