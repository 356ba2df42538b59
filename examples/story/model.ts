import { z } from "zod";

const Chunk = z.object({ text: z.string() });

/** Yields the words of a story as the model at MODEL_URL streams them. It throws unless the stream is complete. */
export async function* streamStory(prompt: string, idempotencyKey: string, signal: AbortSignal) {
  const response = await fetch(`${process.env.MODEL_URL}/stories`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "Idempotency-Key": idempotencyKey },
    body: JSON.stringify({ prompt }),
    signal,
  });
  if (!response.ok || !response.body) throw new Error(`the model responded with status ${response.status}`);

  // Each server-sent event of this model has one line of data. A network chunk may end in the middle of a line.
  let rest = "";
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + chunk).split(/\r?\n/);
    rest = lines.pop() ?? "";
    for (const line of lines.filter((line) => line.startsWith("data:"))) {
      const data = line.slice("data:".length).trim();
      if (data === "[DONE]") return;
      yield Chunk.parse(JSON.parse(data)).text;
    }
  }
  throw new Error("the model's stream ended early");
}
