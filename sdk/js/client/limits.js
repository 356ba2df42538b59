// The client's timeouts and size limits. Bundlers inline the constants of a module without imports, which keeps the client small.

export const LARGEST = 16 << 20; // byte limit for one message, and for all unread messages
export const MAX_TOKEN = 8192; // in bytes
export const COST = 64; // bytes of overhead counted per queued message
export const DATAGRAM = 1000; // the largest payload that fits into a datagram on any network
export const CLOSE_TIME = 5000; // how long `close` waits for the backend
export const STABLE = 5000; // a connection that lasts this long resets the backoff
export const STRIDE = 1 << 24; // separates the numberings of two backends

export const JOIN_TIME = 10_000; // timeout for joining the room
export const IDLE = 6000; // idle time before a heartbeat. A silent node must be noticed within a backend's default `rejoinWait`
export const SILENCE = 2000; // timeout for a heartbeat's acknowledgement
export const CHECK = 500; // interval between timeout checks
export const MOVABLE = 1; // as a heartbeat's size, it asks whether the session can move. As the size of the reply, it says yes
export const BATCH = 32, SMALL = 1024; // a write is due at this many frames, or after a larger frame. That keeps it below 64 KiB

export const OPEN_TIME = 5000; // timeout for opening a connection
export const REOPEN_TIME = 1000; // the same for WebTransport after the first join, because blocked UDP may be what broke the connection
export const MAX_DATAGRAMS = 64; // queue limit while the network is blocked
export const AVOID_TIME = 300_000; // how long to skip WebTransport after two failures, since browsers delay further attempts
