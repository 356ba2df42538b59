import { createHmac } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import express from "express";
import { z } from "zod";

/** Sends one signed webhook request, and returns its status. */
export async function deliver(url: string, secret: string, notice: object, timestamp = Math.floor(Date.now() / 1000)) {
  const body = JSON.stringify(notice), signature = createHmac("sha256", secret).update(`${timestamp}.${body}`).digest("hex");
  const headers = { "Content-Type": "application/json", "Webhook-Timestamp": String(timestamp), "Webhook-Signature": signature };
  return (await fetch(url, { method: "POST", headers, body })).status;
}

/** A payment provider that treats every order as paid. It retries a webhook until it succeeds, and then sends a duplicate. */
export function mockProvider(webhookURL: string, secret: string) {
  return express().post("/orders", express.json(), async (request, response) => {
    const order = { id: crypto.randomUUID(), ...z.object({ user: z.string(), credits: z.int() }).parse(request.body) };
    response.sendStatus(201);

    for (let successes = 0; successes < 2; await sleep(1000)) {
      const status = await deliver(webhookURL, secret, { type: "order.paid", order }).catch(() => 0);
      console.log(`The webhook for order ${order.id} got ${status || "no response"}.`);
      if (status >= 200 && status < 300) successes++;
    }
  });
}
