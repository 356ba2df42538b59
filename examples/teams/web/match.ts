// Draws a match for a player or a spectator, and sends a player's controls.
import { type Handle, type Spectated, smooth } from "@trunkline/rooms/play";
import type { Match } from "../server/match.ts";
import { BALL_RADIUS, type Disc, HALF_GOAL, HALF_LENGTH, HALF_WIDTH, PLAYER_RADIUS, type Point, TICK_MS, steer } from "../server/pitch.ts";
import { $, report } from "./dom.ts";

const COLORS = ["#f66", "#6af"];
const canvas = $<HTMLCanvasElement>("canvas"), pen = canvas.getContext("2d")!;
const held = new Set<string>();
let stop = () => {};

const axis = (minus: string, plus: string) => Number(held.has(plus)) - Number(held.has(minus));
const within = (limit: number, value: number) => Math.max(-limit, Math.min(limit, value));

/** Predicts one tick. Only the backend knows of collisions with other discs. */
function run(player: Disc, stick: Point) {
  steer(player, stick);
  player.x = within(HALF_LENGTH - PLAYER_RADIUS, player.x + player.vx * TICK_MS / 1000);
  player.y = within(HALF_WIDTH - PLAYER_RADIUS, player.y + player.vy * TICK_MS / 1000);
}

export function showMatch(room: Handle<Match> | Handle<Spectated<Match>>, user: string) {
  stop();
  const match = room as Handle<Match>;
  const myDisc = (view?: typeof match.state) => view?.players.find((player) => player.user === user);
  const isPlaying = () => match.state?.phase === "playing" && Boolean(myDisc(match.state));
  const frame = smooth(match, { interpolate: ["x", "y"], own: myDisc, predict: { run } });

  let request = requestAnimationFrame(function draw(now) {
    const view = frame(now, isPlaying() ? { run: { x: axis("ArrowLeft", "ArrowRight"), y: axis("ArrowUp", "ArrowDown") } } : {});
    if (view) drawMatch(view, user);
    if (view?.phase !== "over") report(match.error);
    request = requestAnimationFrame(draw);
  });
  onkeydown = (event) => {
    if (!isPlaying() || !/^(Arrow|Space)/.test(event.code)) return;
    event.preventDefault();
    held.add(event.code);
    if (event.code === "Space") match.kick();
  };
  onkeyup = (event) => held.delete(event.code);
  onblur = () => held.clear();

  $("#score").textContent = "";
  $("#menu").hidden = true;
  $("#match").hidden = false;
  $("#back").onclick = stop = () => {
    cancelAnimationFrame(request);
    void match.close();
    $("#menu").hidden = false;
    $("#match").hidden = true;
  };
}

function drawMatch({ phase, score, msLeft, ball, players }: NonNullable<Handle<Match>["state"]>, user: string) {
  const status = phase === "waiting" ? "Waiting for the players" : phase === "over" ? "Final score" : `${Math.ceil(msLeft / 1000)} s left`;
  $("#score").textContent = `${status}: red ${score[0]}, blue ${score[1]}`;

  const scale = canvas.width / (2 * HALF_LENGTH);
  pen.setTransform(scale, 0, 0, scale, canvas.width / 2, canvas.height / 2);
  fillRect("#274", -HALF_LENGTH, HALF_LENGTH, HALF_WIDTH);
  fillRect("#fff4", -0.05, 0.05, HALF_WIDTH);
  fillRect(COLORS[0], -HALF_LENGTH, BALL_RADIUS - HALF_LENGTH, HALF_GOAL);
  fillRect(COLORS[1], HALF_LENGTH - BALL_RADIUS, HALF_LENGTH, HALF_GOAL);

  pen.font = "0.5px system-ui";
  pen.textAlign = "center";
  players.forEach((player, seat) => {
    fillDisc(COLORS[seat >> 1], player, PLAYER_RADIUS);
    pen.fillStyle = "white";
    pen.fillText(player.user === user ? "You" : player.name, player.x, player.y - 1, 6);
  });
  fillDisc("white", ball, BALL_RADIUS);
}

function fillRect(color: string, left: number, right: number, halfHeight: number) {
  pen.fillStyle = color;
  pen.fillRect(left, -halfHeight, right - left, 2 * halfHeight);
}

function fillDisc(color: string, { x, y }: Point, radius: number) {
  pen.fillStyle = color;
  pen.beginPath();
  pen.arc(x, y, radius, 0, 2 * Math.PI);
  pen.fill();
}
