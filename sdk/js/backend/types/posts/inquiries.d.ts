import type { Exchange } from "../requests/exchange.js";
import type { RoomState } from "../room/room.js";
export type LetterCommand = {
    action: string;
    first: number;
    last: number;
    isApplied: boolean;
};
export type Inquiry = {
    target: string;
    upTo: number;
    asked: number;
    letters?: LetterCommand;
};
/** Reports whether a node's request to load the room carries an operator's question about its posts. @param {Exchange} exchange */
export declare const isInquiry: ({ head }: Exchange) => boolean;
/**
 * The operators' requests about one room's unsent posts and dead letters. Each waits here until its result is known, and is then answered
 * with a JSON report of the stuck posts and of a failing alarm.
 */
export declare class Inquiries {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** @param {Exchange} exchange */
    add(exchange: Exchange): void;
    /** Resends or discards the dead letters that operators have named, and reports whether there was such a command. Only a task may call it. */
    applyLetterCommands(): boolean;
    /**
     * Answers each operator's inquiry about the room's unsent posts whose result is known. The others keep waiting: a give-up until its posts
     * are gone, and any inquiry until the room is active, and for up to twice SLOW_TRY_MS while a try has only just begun.
     * @param {boolean} isLeaving whether the room is leaving, and will learn nothing more. Then only an unfinished give-up gets no answer,
     *   because the node repeats it
     */
    answer(isLeaving: boolean): void;
}
