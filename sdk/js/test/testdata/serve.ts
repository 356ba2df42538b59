import { serve, type Backend, type Handlers, type Options, type Room, type Session } from "../../backend/types/backend.js";

declare const options: Options;
type Game = { turn: number };
type Player = { seat: number };

const typed = serve<Game, Player>({ ...options, releaseAfter: 1000 }, {
  load: (room) => room.data = { turn: 0 },
  join(room, session) {
    session.data = { seat: room.sessions.length };
    room.broadcast("hi", { except: session });
    room.setAlarm(room.alarm ?? new Date());
    // @ts-expect-error a player has no such field
    void room.sessions[0].data.score;
    // @ts-expect-error a time is no string
    room.setAlarm("soon");
  },
  alarm(room, { retries }) {
    // @ts-expect-error the turn is a number
    room.data.turn = String(retries);
  },
});
// @ts-expect-error a game has no such field
void typed.rooms[0].data.other;
serve<Game>(options, { join: (room, session) => session.data.anything = room.data.turn });
const wrap = <R>(handlers: Handlers<R>) => serve<R>(options, handlers);

// Each kind has its own types.
const lobby: Handlers<{ waiting: string[] }, { since: number }> = {
  join(room, session) {
    session.data = { since: room.data.waiting.push(room.kind) };
    // @ts-expect-error only a match has a turn
    void room.data.turn;
    // @ts-expect-error only the player of a match has a seat
    void session.data.seat;
  },
};
const match: Handlers<Game, Player> = { message: (room, session) => room.data.turn = session.data.seat };
serve(options, { kinds: { lobby, match } });
serve<Game>(options, {
  kinds: {
    lobby,
    // @ts-expect-error a profile is a string
    profile: { load: (room) => room.data = 1 } satisfies Handlers<string>,
  },
  load: (room) => room.data.turn,
});
// @ts-expect-error a kind has no such handler
serve(options, { kinds: { lobby: { joins() {} } } });

const board: Handlers<string[]> = {
  post: (room, data, { from }) => room.data.push(from + data.toString()),
  // @ts-expect-error there is no such reason
  postFailed: (room, { target, data, reason }) => reason === "lost" && room.post(target, data),
};
serve(options, board);
class Forum {
  post(room: Room, data: Buffer) { room.broadcast(data); }
}
serve(options, new Forum());

// A program may forward `reconnect` with or without its third argument.
const resuming: Handlers = {
  reconnect(room, session, { gap }: Parameters<NonNullable<Handlers["reconnect"]>>[2]) {
    // @ts-expect-error gap is a boolean
    void gap.length;
  },
};
serve(options, { reconnect: (room, session) => resuming.reconnect?.(room, session) });
serve(options, { reconnect: (room, session, info) => resuming.reconnect?.(room, session, info) });
serve(options, { reconnect: (room: Room, session: Session, info: { gap: boolean }) => info.gap });
serve(options, { reconnect: (room, session, { gap }) => gap });
declare const resume: (room: Room, session: Session, info: { gap: boolean }) => void;
serve(options, { reconnect: (...args) => resume(...args) });
serve(options, { reconnect: (room, session, ...info: { gap: boolean }[]) => resuming.reconnect?.(room, session, ...info) });

// Without type arguments, the data have the type any.
interface GameRoom extends Room { data: Game }
const plain: Handlers = { message: (room: Room, session: Session) => room.data.a + session.data.b };
const fromSignature: Parameters<typeof serve>[1] = { load: (room) => room.data.a };
const backend: ReturnType<typeof serve> = serve(options, { load: (room: GameRoom) => room.data.turn, join: (room) => room.data.other });
const all: Backend[] = [typed, wrap(plain), backend, serve(options, plain), serve(options, fromSignature)];
all[0].rooms[0].data.a = backend.rooms[0].data.b;
