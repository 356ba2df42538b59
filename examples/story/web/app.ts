import { CallError, type ServerClient } from "@trunkline/rooms/server";
import cookieSession from "cookie-session";
import express, { type ErrorRequestHandler } from "express";
import { z } from "zod";
import type { rooms } from "../rooms.ts";
import { SESSION_MS, accounts } from "./accounts.ts";
import { payments } from "./payments.ts";

export const Settings = z.object({
  NODE_URL: z.url(),
  APP_ID: z.string().optional(),
  APP_SECRET: z.string().min(1),
  SESSION_SECRET: z.string().min(16),
  WEBHOOK_SECRET: z.string().min(16),
  PROVIDER_URL: z.url(),
});
export type Settings = z.infer<typeof Settings>;
export type Server = ServerClient<typeof rooms>;

export function createApp(server: Server, settings: Settings) {
  // SameSite keeps other sites from making requests in a user's name. The cookie is signed and HttpOnly by default.
  const session = cookieSession({ secret: settings.SESSION_SECRET, sameSite: "strict", maxAge: SESSION_MS });
  return express().use(session, accounts(server, settings), payments(server, settings), handleError);
}

const handleError: ErrorRequestHandler = (error: unknown, _, response, next) => {
  if (error instanceof z.ZodError) return response.status(400).type("text").send(z.prettifyError(error));
  if (!(error instanceof CallError)) return next(error);
  console.error(error.message);
  response.status(503).send("The service is unavailable. Try again soon.");
};
