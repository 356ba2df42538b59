import { createHmac, timingSafeEqual } from "node:crypto";
import { type Request, Router, raw } from "express";
import { z } from "zod";
import { sessionOf } from "./accounts.ts";
import type { Server, Settings } from "./app.ts";

const MAX_AGE_S = 300;
const Notice = z.looseObject({ type: z.string() });
const Payment = z.object({ order: z.object({ id: z.string().min(1).max(100), user: z.uuid(), credits: z.int().positive() }) });

export function payments(server: Server, { PROVIDER_URL, WEBHOOK_SECRET }: Settings) {
  const router = Router();

  router.post("/checkout", async (request, response) => {
    const session = sessionOf(request);
    if (!session) return response.status(401).send("Log in first.");
    const { ok } = await fetch(`${PROVIDER_URL}/orders`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ user: session.user, credits: 5 }),
    });
    response.sendStatus(ok ? 202 : 502);
  });

  // A provider retries until it gets a 2xx status, so send one only when the payment is saved or there is nothing to do. A CallError
  // becomes status 503. The call may have succeeded nevertheless, and the key makes the retry harmless.
  router.post("/webhook", raw({ type: "application/json" }), async (request, response) => {
    if (!isSigned(request, WEBHOOK_SECRET)) return response.status(401).send("Invalid signature.");
    const notice = Notice.parse(JSON.parse(String(request.body)));
    if (notice.type !== "order.paid") return response.sendStatus(204);

    const { order } = Payment.parse(notice);
    await server.customer(order.user, { key: order.id }).pay(order.credits);
    response.sendStatus(204);
  });

  return router;
}

/** The signature covers the exact bytes of the body, and a timestamp, so that nobody can replay an order whose key has expired. */
function isSigned(request: Request, secret: string) {
  const body: unknown = request.body, timestamp = request.get("Webhook-Timestamp");
  const isRecent = Math.abs(Date.now() / 1000 - Number(timestamp)) <= MAX_AGE_S;
  if (!isRecent || !Buffer.isBuffer(body)) return false;

  const expected = createHmac("sha256", secret).update(`${timestamp}.`).update(body).digest();
  const given = Buffer.from(request.get("Webhook-Signature") ?? "", "hex");
  return given.length === expected.length && timingSafeEqual(given, expected);
}
