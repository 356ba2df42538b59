import { issueToken } from "@trunkline/backend";
import { isRefusal } from "@trunkline/rooms/server";
import { type Request, Router, json } from "express";
import { z } from "zod";
import type { Claims } from "../rooms.ts";
import type { Server, Settings } from "./app.ts";
import { hashPassword, verifyPassword } from "./passwords.ts";

export const SESSION_MS = 7 * 86_400_000;

const Credentials = z.object({
  name: z.string().toLowerCase().regex(/^[a-z0-9]{2,20}$/, "Use 2 to 20 letters or digits."),
  password: z.string().min(8).max(200),
});
// The expiry is signed too, because only browsers honor a cookie's own.
const Session = z.object({ user: z.string(), name: z.string(), expires: z.number().refine((time) => time > Date.now()) });

/** Returns undefined unless the user is logged in. */
export const sessionOf = (request: Request) => Session.safeParse(request.session).data;

export function accounts(server: Server, { NODE_URL, APP_ID, APP_SECRET }: Settings) {
  const router = Router();

  router.post("/signup", json(), async (request, response) => {
    const { name, password } = Credentials.parse(request.body), user = crypto.randomUUID();
    try {
      await server.account(name).create(user, await hashPassword(password));
    } catch (error) {
      if (isRefusal(error) && error.code === "exists") return response.status(409).send("That name is taken.");
      throw error;
    }
    request.session = { user, name, expires: Date.now() + SESSION_MS };
    response.sendStatus(204);
  });

  router.post("/login", json(), async (request, response) => {
    const { name, password } = Credentials.parse(request.body);
    const account = await server.account(name).read().catch((error: unknown) => {
      if (!isRefusal(error) || error.code !== "not-found") throw error;
    });
    if (!account || !await verifyPassword(password, account.passwordHash)) return response.status(401).send("Wrong name or password.");
    request.session = { user: account.user, name, expires: Date.now() + SESSION_MS };
    response.sendStatus(204);
  });

  router.post("/logout", (request, response) => {
    request.session = null;
    response.sendStatus(204);
  });

  router.get("/config", (request, response) => {
    response.json({ nodes: NODE_URL, app: APP_ID, name: sessionOf(request)?.name });
  });

  // The token is signed, so rooms can trust the role in it.
  router.post("/token", async (request, response) => {
    const session = sessionOf(request);
    if (!session) return response.status(401).send("Log in first.");
    const { user, role } = await server.account(session.name).read(), data: Claims = { role };
    response.type("text").send(issueToken(APP_SECRET, { app: APP_ID, user, name: session.name, data }));
  });

  return router;
}
