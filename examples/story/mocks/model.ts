import { setTimeout as sleep } from "node:timers/promises";
import express from "express";
import { z } from "zod";

const HEROES = ["a lighthouse keeper", "a retired dragon", "a very small robot"];

/** A language model that streams server-sent events. Its stories vary, and it breaks off if the prompt contains "fail". */
export function mockModel(msPerWord: number) {
  let requests = 0;
  return express().post("/stories", express.json(), async (request, response) => {
    const { prompt } = z.object({ prompt: z.string() }).parse(request.body);
    const story = `Once upon a time, ${HEROES[requests++ % HEROES.length]} heard of ${prompt}. Nobody in the village believed a word, `
      + "so our hero packed some sandwiches, crossed seven hills, and came home with proof. The end.";

    response.type("text/event-stream");
    for (const [index, text] of story.split(/(?= )/).entries()) {
      if (response.closed || index === 5 && prompt.includes("fail")) return response.end();
      response.write(`data: ${JSON.stringify({ text })}\n\n`);
      if (msPerWord) await sleep(msPerWord);
    }
    response.end("data: [DONE]\n\n");
  });
}
