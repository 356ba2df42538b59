// Prints what a backend sends if its handler returns `fetch(url)`, for each argument. It runs on Node, Bun and Deno.

import { Reply } from "../../backend/requests/reply.js";

for (const url of process.argv.slice(2)) {
  const response = await fetch(url, { headers: url.endsWith("range") ? { range: "bytes=0-" } : {} });
  const reply = await Reply.from(response, "GET"), chunks = [];
  for (let chunk = reply.body; chunk; chunk = await reply.read()) chunks.push(chunk);
  console.log(JSON.stringify({ headers: String(reply.headers), body: Buffer.concat(chunks).toString("hex") }));
}
