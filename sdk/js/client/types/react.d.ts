import type { App, Events, Room, RoomOptions, Status, WaitReason, Why } from "./client.js";
export type HookOptions = {
    /**
     * the name or the id of the room. Without one, the hook does not connect
     */
    room: string | null | undefined;
    onMessage?: Events["message"];
    onGap?: Events["gap"];
    onLost?: Events["lost"];
    /**
     * whether to take over the session of a component that this one replaces. By default it does, unless
     * it has `onMessage` and that session has already received messages
     */
    keepSession?: boolean;
};
export type UseRoomOptions = App & Omit<RoomOptions, "room"> & HookOptions;
export type RoomState = {
    /**
     * "closed" also while there is no room
     */
    status: Status;
    /**
     * the player's user ID, or "" until it is known
     */
    user: string;
    /**
     * why the last connection ended or failed
     */
    why?: Why;
    /**
     * why the room handles no messages
     */
    waiting?: WaitReason;
};
/**
 * Keeps a component in a room while it is mounted, and returns the connection's state and `send`. It joins anew when the value of an
 * option changes; functions may change freely. `send` never changes, and sends to the current room, also before that is connected.
 * @param {UseRoomOptions} options
 * @returns {RoomState & { send: Room["send"] }}
 */
export declare function useRoom(options: UseRoomOptions): RoomState & {
    send: Room["send"];
};
