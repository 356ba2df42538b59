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

// Without type arguments, the data have the type any.
interface GameRoom extends Room { data: Game }
const plain: Handlers = { message: (room: Room, session: Session) => room.data.a + session.data.b };
const fromSignature: Parameters<typeof serve>[1] = { load: (room) => room.data.a };
const backend: ReturnType<typeof serve> = serve(options, { load: (room: GameRoom) => room.data.turn, join: (room) => room.data.other });
const all: Backend[] = [typed, wrap(plain), backend, serve(options, plain), serve(options, fromSignature)];
all[0].rooms[0].data.a = backend.rooms[0].data.b;
