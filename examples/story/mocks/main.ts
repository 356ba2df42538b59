// Serves the mock model and the mock payment provider on one port.
import express from "express";
import { z } from "zod";
import { mockModel } from "./model.ts";
import { mockProvider } from "./provider.ts";

const { WEBHOOK_URL, WEBHOOK_SECRET } = z.object({ WEBHOOK_URL: z.url(), WEBHOOK_SECRET: z.string() }).parse(process.env);
const { HOST = "localhost", MOCKS_PORT = "3001", MS_PER_WORD = "200" } = process.env;

express().use(mockModel(Number(MS_PER_WORD)), mockProvider(WEBHOOK_URL, WEBHOOK_SECRET)).listen(Number(MOCKS_PORT), HOST);
