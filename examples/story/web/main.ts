import { connectServer } from "@trunkline/rooms/server";
import { build } from "esbuild";
import express from "express";
import type { rooms } from "../rooms.ts";
import { Settings, createApp } from "./app.ts";

const settings = Settings.parse(process.env);
// A short timeout lets the webhook respond before the payment provider hangs up.
const app = createApp(connectServer<typeof rooms>({ timeout: 5000 }), settings);

const { outputFiles } = await build({ entryPoints: ["page.ts"], bundle: true, format: "esm", write: false });
app.get("/page.js", (_, response) => response.type("js").send(outputFiles[0]?.text));
app.use(express.static("public"));

const { HOST = "localhost", PORT = "3000" } = process.env;
app.listen(Number(PORT), HOST, (error) => {
  if (error) throw error;
  console.log(`Open http://${HOST}:${PORT} in a normal and a private window.`);
});
