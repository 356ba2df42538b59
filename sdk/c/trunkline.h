/* trunkline.h: a client for Trunkline rooms over UDP, for C99 and C++.
 *
 * The library opens no sockets, starts no threads and allocates no memory. Supply callbacks that carry datagrams, and call
 * tl_update often, for example once per frame. Reliable messages arrive once and in order, even across reconnects. Unreliable
 * messages are never retransmitted. See docs/reference/protocols.md for the format, and examples/ for OpenSSL and plain sockets.
 *
 *	static tl_client c;                      // about 200 KiB
 *	tl_init(&c, &config);
 *	tl_set_app(&c, APP_ID);
 *	while (tl_update(&c, milliseconds()) != TL_CLOSED) { ... tl_send(&c, "hello", 5); ... }
 */
#ifndef TRUNKLINE_H
#define TRUNKLINE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Sizes in bytes. Define them before the include to change them. */
#ifndef TL_KEEP
#define TL_KEEP 65536 /* messages that the room has not acknowledged */
#endif
#ifndef TL_MESSAGE
#define TL_MESSAGE 65536 /* the largest message from the room */
#endif

enum { TL_LARGEST = 32768, TL_UNRELIABLE = 1000 }; /* size limits of tl_send and tl_send_unreliable */

typedef enum {
	TL_CONNECTING, /* connecting or reconnecting */
	TL_JOINING,
	TL_CONNECTED,
	TL_CLOSED /* see tl_client.code and tl_client.reason */
} tl_state;

/* A client's configuration. Every callback receives user. All callbacks except send run only inside tl_update. */
typedef struct {
	void *user;
	const char *room;   /* 1 to 64 bytes of UTF-8 */
	uint8_t client_id[16]; /* random bytes, new for each client */
	/* token returns a valid token. It is called for each connection, and again before the token expires. If the
	   token belongs to another user, the client discards its kept messages and calls gap. */
	const char *(*token)(void *user);
	/* connect opens a connection from a new socket. It returns 1 when ready, -1 on failure and 0 while pending.
	   After a 0 it is called again with begin = 0. */
	int (*connect)(void *user, int begin);
	/* send sends one datagram. It may fail. */
	void (*send)(void *user, const void *data, size_t size);
	/* receive copies the next datagram to data. It returns the size, 0 if none is pending, or -1 if the connection has ended. */
	int (*receive)(void *user, void *data, size_t size);
	/* message is called for each message from the room. */
	void (*message)(void *user, const void *data, size_t size, int unreliable);
	/* gap is called when messages may be missing, in either direction. Reload the room. */
	void (*gap)(void *user);
	/* backend_version is the version that the room's backend must have, at most 64 bytes. NULL accepts any version. */
	const char *backend_version;
} tl_config;

/* A client. Callers may read the first group of fields. */
typedef struct {
	tl_state state;
	int code;          /* the close code, see docs/reference/close-codes.md */
	char reason[124];  /* the explanation of the close code, in UTF-8 */
	size_t kept;       /* bytes of messages that the room has not acknowledged */
	uint32_t trip;     /* round-trip time in milliseconds */
	const char *send_error; /* the cause and remedy of the last failed send, or NULL */

	tl_config config;
	uint8_t app[32]; /* all zeros: the token identifies the app */
	uint64_t now, heard, since, retry, began;
	uint32_t pause, random, variance;
	int resumed, trying;
	int draining;      /* tl_close waits for acknowledgements */
	uint64_t drain_by; /* the end of that wait, or 0 before the next tl_update */
	/* the session */
	uint64_t last, seen; /* numbers of the last message sent and received */
	uint64_t sender;     /* tl__user of the kept messages */
	uint64_t reopened;   /* the first message since tl_reopen, which belongs to the next token, or 0 */
	size_t queued;       /* bytes of keep already copied to out */
	uint8_t keep[TL_KEEP]; /* frames */
	/* the connection */
	uint64_t loose_sent, loose_seen;
	uint64_t acked, got;       /* stream bytes acknowledged by the node, and received from it */
	size_t size, next, sent;   /* length of out, and offsets into it */
	size_t window, threshold, repair, timed;
	uint64_t due, timed_at, owed_since;
	int equal, timeouts, owed, greeted, closing;
	uint8_t out[65536];        /* the outgoing stream, starting at acked */
	size_t in_size, whole_size, whole_of;
	uint8_t in[36864];         /* an unfinished frame */
	uint8_t whole[TL_MESSAGE]; /* reassembly buffer for a fragmented message */
} tl_client;

enum { TL__PART = 1150, TL__HEAD = 17, TL__RESERVE = 8448, TL__SILENCE = 2000, TL__IDLE = 5000, TL__PATIENCE = 5000 };
enum { TL__DATA = 2, TL__CLOSE = 3, TL__ACK = 4, TL__REPEAT = 5, TL__HEARTBEAT = 17, TL__HEARTBEAT_ACK = 18, TL__GO_AWAY = 19,
	TL__CONNECT = 23, TL__CONNECTED = 24, TL__GAP = 25, TL__TOKEN = 26, TL__LOST = 27 };
enum { TL__MORE = 1, TL__CONT = 2, TL__LOOSE = 4, TL__RESUMED = 8 };

static inline uint8_t *tl__put(uint8_t *p, uint64_t v, int bytes) {
	for (int i = bytes; i-- > 0; v >>= 8) p[i] = (uint8_t)v;
	return p + bytes;
}

static inline uint64_t tl__get(const uint8_t *p, int bytes) {
	uint64_t v = 0;
	while (bytes-- > 0) v = v << 8 | *p++;
	return v;
}

static inline uint32_t tl__timeout(const tl_client *c) {
	uint32_t t = c->trip ? c->trip + 4 * c->variance : 300;
	t = (t < 50 ? 50 : t) << (c->timeouts > 5 ? 5 : c->timeouts);
	return t > 1000 ? 1000 : t;
}

/* tl__part sends size bytes of out along with an acknowledgement. */
static inline void tl__part(tl_client *c, size_t from, size_t size) {
	uint8_t d[TL__HEAD + TL__PART];
	d[0] = 1;
	tl__put(tl__put(d + 1, c->got, 8), c->acked + from, 8);
	memcpy(d + TL__HEAD, c->out + from, size);
	c->config.send(c->config.user, d, TL__HEAD + size);
	c->owed = 0;
}

static inline void tl__flush(tl_client *c) {
	while (c->next < c->size && c->next < c->window) {
		size_t n = c->size - c->next;
		if (n > TL__PART) n = TL__PART;
		tl__part(c, c->next, n);
		c->next += n;
		if (c->next > c->sent) {
			c->sent = c->next;
			if (!c->timed_at) c->timed = c->sent, c->timed_at = c->now;
		}
	}
}

/* tl__lost retransmits one datagram, starting at the first unacknowledged byte. */
static inline void tl__lost(tl_client *c) {
	if (!c->repair) c->threshold = c->window / 2 > 2 * TL__PART ? c->window / 2 : 2 * TL__PART;
	c->repair = c->sent;
	c->window = TL__PART;
	c->next = 0;
	c->equal = 0;
	c->timed_at = 0;
	c->due = c->now + tl__timeout(c);
}

static inline void tl__measure(tl_client *c, uint32_t t) {
	uint32_t off = t > c->trip ? t - c->trip : c->trip - t;
	c->variance = c->trip ? (3 * c->variance + off) / 4 : t / 2;
	c->trip = c->trip ? (7 * c->trip + t + 7) / 8 : t + 1;
	c->timed_at = 0;
}

static inline void tl__acked(tl_client *c, uint64_t ack, int bare) {
	size_t n = (size_t)(ack - c->acked);
	if (ack < c->acked || ack - c->acked > c->sent) return;
	if (!n) {
		if (bare && c->size && !c->repair && ++c->equal == 3) tl__lost(c);
		return;
	}
	if (c->timed_at && n >= c->timed) tl__measure(c, (uint32_t)(c->now - c->timed_at));
	c->timed = c->timed > n ? c->timed - n : 0;
	if (c->repair && n >= c->repair) {
		c->repair = 0;
		c->window = c->threshold;
	} else if (c->repair || c->size >= c->window) {
		if (c->repair) c->repair -= n;
		c->window += c->window < c->threshold ? n : (size_t)TL__PART * TL__PART / c->window + 1;
		if (c->window > sizeof c->out) c->window = sizeof c->out;
	}
	memmove(c->out, c->out + n, c->size - n);
	c->size -= n;
	c->sent -= n;
	c->next = c->next > n ? c->next - n : 0;
	c->acked = ack;
	c->equal = c->timeouts = 0;
	c->due = c->now + tl__timeout(c);
}

/* tl__frame appends a frame to the stream if it fits. */
static inline int tl__frame(tl_client *c, int type, int flags, const uint8_t *body, size_t size) {
	if (c->size + 6 + size > sizeof c->out) return -1;
	if (!c->size) c->since = c->now, c->due = c->now + tl__timeout(c);
	tl__put(tl__put(tl__put(c->out + c->size, size + 2, 4), (uint64_t)type, 1), (uint64_t)flags, 1);
	if (size) memcpy(c->out + c->size + 6, body, size);
	c->size += 6 + size;
	return 0;
}

static inline void tl__down(tl_client *c) {
	c->state = c->closing ? TL_CLOSED : TL_CONNECTING; /* a closing client does not reconnect */
	c->trying = 0;
	c->random = c->random * 1664525u + 1013904223u;
	c->retry = c->now + c->pause / 2 + (c->random >> 8) % (c->pause / 2 + 1);
	c->pause = c->pause < 50 ? 100 : c->pause > 2500 ? 5000 : 2 * c->pause;
}

/* tl__closed handles a close code, see docs/reference/close-codes.md. "Elsewhere" is "now" here, because connect chooses the node. */
static inline void tl__closed(tl_client *c, int code) {
	int now = code == 1001 || code == 1005 || code == 1006 || code == 1012 || code == 4409;
	int never = code == 4000 || code == 4002 || code == 4003 || code == 4401 || (code >= 4403 && code <= 4406);
	int later = !now && !never && (code == 1011 || code == 1013 || (code >= 3000 && code < 3500) || (code >= 4000 && code < 4500));
	c->code = code;
	if (later && c->pause < 200) c->pause = 200; /* half of the backoff is jitter */
	if (now || later) tl__down(c);
	else c->state = TL_CLOSED;
}

/* tl__set_reason stores a close reason, truncated to the size of the field. */
static inline void tl__set_reason(tl_client *c, const void *text, size_t size) {
	if (size >= sizeof c->reason) size = sizeof c->reason - 1;
	memcpy(c->reason, text, size);
	c->reason[size] = 0;
}

/* tl__fail closes the client after an error that the client itself has detected. */
static inline void tl__fail(tl_client *c, int code, const char *reason) {
	tl__set_reason(c, reason, strlen(reason));
	tl__closed(c, code);
}

/* tl__find returns the offset of message seq in keep. */
static inline size_t tl__find(const tl_client *c, uint64_t seq) {
	size_t at = 0;
	while (at < c->kept && tl__get(c->keep + at + 10, 8) < seq) at += 4 + (size_t)tl__get(c->keep + at, 4);
	return at;
}

/* tl__first returns the number of the first kept message, or of the next one. */
static inline uint64_t tl__first(const tl_client *c) { return c->kept ? tl__get(c->keep + 10, 8) : c->last + 1; }

/* tl__forget drops kept messages before seq, up to most bytes. The node needs consecutive numbers on each connection. */
static inline void tl__forget(tl_client *c, uint64_t seq, size_t most) {
	size_t n = tl__find(c, seq);
	if (n > most) n = most;
	memmove(c->keep, c->keep + n, c->kept - n);
	c->kept -= n;
	c->queued = c->queued > n ? c->queued - n : 0;
}

/* tl__claims decodes the payload of a JWT into json, which needs more bytes than the token, and returns its size. */
static inline size_t tl__claims(const char *token, char *json) {
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	const char *p = token ? strchr(token, '.') : NULL, *digit;
	uint32_t bits = 0;
	size_t size = 0;
	for (int count = 0; p && *++p && (digit = strchr(digits, *p)) != NULL;) {
		bits = bits << 6 | (uint32_t)(digit - digits);
		count += 6;
		if (count >= 8) count -= 8, json[size++] = (char)(bits >> count);
	}
	json[size] = 0;
	return size;
}

/* tl__user returns the FNV-1a hash of the top-level claim "sub", or else "id", or 0 if there is neither. */
static inline uint64_t tl__user(const char *json, size_t size) {
	const char *key = "";
	uint64_t id = 0;
	int depth = 0, is_value = 0;
	for (size_t i = 0; i < size; i++) {
		uint64_t hash = 14695981039346656037u;
		const char *text = json + i;
		if (*text == '{' || *text == '[') depth++;
		if (*text == '}' || *text == ']') depth--;
		if (*text == ':' || *text == ',') is_value = *text == ':';
		if (*text != '"') continue;
		for (int escaped = 0; ++i < size && (escaped || json[i] != '"'); escaped = !escaped && json[i] == '\\')
			hash = (hash ^ (uint8_t)json[i]) * 1099511628211u;
		if (depth != 1) continue;
		if (!is_value) key = text;
		else if (!strncmp(key, "\"sub\"", 5)) return hash;
		else if (!strncmp(key, "\"id\"", 4)) id = hash;
	}
	return id;
}

/* tl__set_sender discards the messages of a previous user, and returns whether there were any. */
static inline int tl__set_sender(tl_client *c, uint64_t user) {
	size_t kept = c->kept;
	if (!user) return 0; /* the node rejects the token */
	if (c->sender && c->sender != user) tl__forget(c, c->reopened ? c->reopened : c->last + 1, kept);
	c->sender = user;
	c->reopened = 0;
	return c->kept < kept;
}

static inline void tl__begin(tl_client *c) {
	uint8_t b[256 + 8192], *p = b;
	int discarded;
	const char *token = c->config.token(c->config.user);
	size_t room = strlen(c->config.room), size = token ? strlen(token) : 0;
	size_t version = c->config.backend_version ? strlen(c->config.backend_version) : 0;
	if (room > 64) { tl__fail(c, 4003, "room name exceeds 64 bytes; shorten config.room"); return; }
	if (size > 8192) { tl__fail(c, 4002, "token exceeds 8192 bytes; issue a token with fewer claims"); return; }
	if (version > 64) { tl__fail(c, 1008, "backend version exceeds 64 bytes; shorten config.backend_version"); return; }
	discarded = tl__set_sender(c, tl__user((char *)b, tl__claims(token, (char *)b)));
	c->state = TL_JOINING;
	c->heard = c->since = c->now;
	c->loose_sent = c->loose_seen = c->acked = c->got = c->timed_at = 0;
	c->size = c->next = c->sent = c->repair = c->queued = c->in_size = c->whole_of = 0;
	c->window = 10 * TL__PART;
	c->threshold = sizeof c->out;
	c->equal = c->timeouts = c->owed = c->greeted = 0;
	memcpy(c->out, "TRK1\1\1\0\0\0\21", 10); /* features: backend versions (1) and resuming (16) */
	c->size = 10;
	c->due = c->now + tl__timeout(c);
	memcpy(p, c->app, 32);
	memcpy(p + 32, c->config.client_id, 16);
	p = tl__put(tl__put(p + 48, tl__first(c), 8), c->seen, 8);
	p = tl__put(p, room, 2);
	memcpy(p, c->config.room, room);
	p = tl__put(p + room, size, 2);
	if (size) memcpy(p, token, size);
	p = tl__put(p + size, 0, 2);
	if (version) {
		p = tl__put(p, version, 2);
		memcpy(p, c->config.backend_version, version);
	}
	tl__frame(c, TL__CONNECT, c->resumed ? TL__RESUMED : 0, b, (size_t)(p + version - b));
	if (discarded) c->config.gap(c->config.user);
}

static inline void tl__data(tl_client *c, int flags, uint64_t seq, const uint8_t *p, size_t n) {
	if (flags & TL__LOOSE) {
		if (seq <= c->loose_seen) return;
		c->loose_seen = seq;
		c->config.message(c->config.user, p, n, 1);
		return;
	}
	if (flags & (TL__MORE | TL__CONT)) {
		if (!(flags & TL__CONT) && n >= 4) {
			c->whole_of = (size_t)tl__get(p, 4);
			c->whole_size = 0;
			p += 4, n -= 4;
		}
		if (c->whole_of > TL_MESSAGE || c->whole_size + n > c->whole_of) {
			tl__fail(c, 1009, "incoming message exceeds TL_MESSAGE; define a larger TL_MESSAGE");
			return;
		}
		memcpy(c->whole + c->whole_size, p, n);
		c->whole_size += n;
		if (flags & TL__MORE) return;
		p = c->whole;
		n = c->whole_size;
	}
	if (seq <= c->seen) return;
	if (seq > c->seen + 1) c->config.gap(c->config.user);
	c->seen = seq;
	c->config.message(c->config.user, p, n, 0);
}

/* tl__handle handles one frame. p points to its fields. */
static inline void tl__handle(tl_client *c, int type, int flags, const uint8_t *p, size_t n) {
	uint64_t seq = n >= 12 ? tl__get(p + 4, 8) : 0;
	const char *token;
	if (type == TL__DATA && n >= 12) tl__data(c, flags, seq, p + 12, n - 12);
	else if (type == TL__CLOSE && n >= 14) tl__set_reason(c, p + 14, n - 14), tl__closed(c, (int)tl__get(p + 12, 2));
	else if (type == TL__ACK) tl__forget(c, seq + 1, c->queued);
	else if (type == TL__REPEAT && seq >= tl__first(c)) c->queued = tl__find(c, seq);
	else if (type == TL__HEARTBEAT && n >= 12) tl__frame(c, TL__HEARTBEAT_ACK, 0, p, 12);
	else if (type == TL__REPEAT || type == TL__GO_AWAY) c->pause = 0, tl__down(c); /* a reconnect resends all kept messages */
	else if (type == TL__LOST) tl__forget(c, seq, c->queued), c->config.gap(c->config.user);
	else if (type == TL__GAP && seq) c->seen = seq - 1, c->config.gap(c->config.user);
	else if (type == TL__TOKEN && (token = c->config.token(c->config.user)) != NULL) {
		uint8_t b[4 + 8192] = {0};
		size_t size = strlen(token);
		if (size <= 8192) memcpy(b + 4, token, size), tl__frame(c, TL__TOKEN, 0, b, 4 + size);
	} else if (type == TL__CONNECTED && n >= 24) {
		uint64_t down = tl__get(p + 16, 8);
		tl__forget(c, tl__get(p + 8, 8), c->kept);
		if (c->resumed && down > c->seen + 1) c->config.gap(c->config.user);
		c->seen = down ? down - 1 : 0;
		c->resumed = 1;
		c->state = TL_CONNECTED;
	}
}

/* tl__stream consumes bytes of the node's stream. It drops out-of-order data. */
static inline void tl__stream(tl_client *c, uint64_t offset, const uint8_t *p, size_t n) {
	size_t used = 0, size;
	if (!c->owed++) c->owed_since = c->now;
	if (offset > c->got || offset + n <= c->got) { tl__part(c, c->next, 0); return; }
	p += c->got - offset;
	n -= (size_t)(c->got - offset);
	c->got += n;
	memcpy(c->in + c->in_size, p, n);
	c->in_size += n;
	if (!c->greeted && c->in_size >= 10) c->greeted = 1, used = 10;
	while (c->greeted && (c->state == TL_JOINING || c->state == TL_CONNECTED) && c->in_size - used >= 6) {
		size = 4 + (size_t)tl__get(c->in + used, 4);
		if (size < 6 || size > 34816) { tl__fail(c, 1002, "invalid frame size; check the host and port"); return; }
		if (c->in_size - used < size) break;
		tl__handle(c, c->in[used + 4], c->in[used + 5], c->in + used + 6, size - 6);
		used += size;
	}
	memmove(c->in, c->in + used, c->in_size - used);
	c->in_size -= used;
	if (c->owed > 1 || c->state == TL_CLOSED || c->state == TL_CONNECTING) tl__part(c, c->next, 0);
}

static inline void tl__receive(tl_client *c) {
	uint8_t d[2048];
	int n = 0;
	while (c->state != TL_CONNECTING && c->state != TL_CLOSED && (n = c->config.receive(c->config.user, d, sizeof d)) > 0) {
		c->heard = c->now;
		if (d[0] == 0 && n >= 19 && d[5] == TL__DATA && d[6] == TL__LOOSE && c->state == TL_CONNECTED)
			tl__data(c, TL__LOOSE, tl__get(d + 11, 8), d + 19, (size_t)n - 19);
		if (d[0] != 1 || n < TL__HEAD || n > TL__HEAD + TL__PART) continue;
		tl__acked(c, tl__get(d + 1, 8), n == TL__HEAD);
		if (n > TL__HEAD) tl__stream(c, tl__get(d + 9, 8), d + TL__HEAD, (size_t)n - TL__HEAD);
	}
	if (n < 0) tl__down(c);
}

static inline void tl_init(tl_client *c, const tl_config *config) {
	memset(c, 0, sizeof *c);
	c->config = *config;
	c->random = (uint32_t)tl__get(config->client_id, 4);
}

/* tl_set_app names the client's app by its ID of 64 hex digits, so that the node rejects the token of another app. Call it after
   tl_init. For an invalid ID it closes the client and returns -1. */
static inline int tl_set_app(tl_client *c, const char *id) {
	if (!id || strspn(id, "0123456789abcdefABCDEF") != 64 || id[64]) {
		tl__fail(c, 1008, "app ID must be 64 hex digits; check the argument of tl_set_app");
		return -1;
	}
	for (int i = 0; i < 64; i++) c->app[i / 2] = (uint8_t)(c->app[i / 2] << 4 | ((id[i] & 15) + (id[i] > '9' ? 9 : 0)));
	return 0;
}

/* tl__leave ends the session without waiting for the room. */
static inline void tl__leave(tl_client *c) {
	static const uint8_t body[14] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1000 >> 8, 1000 & 255};
	c->draining = 0;
	c->closing = 1, c->code = 1000, c->reason[0] = 0;
	if (c->state != TL_CONNECTED || tl__frame(c, TL__CLOSE, 0, body, sizeof body)) c->state = TL_CLOSED;
}

/* tl__drain leaves once the room has acknowledged all messages, or has had its time. */
static inline void tl__drain(tl_client *c) {
	if (!c->drain_by) c->drain_by = c->now + TL__PATIENCE;
	if (c->kept && c->now < c->drain_by) return;
	tl__leave(c);
	if (c->kept) c->config.gap(c->config.user);
}

/* tl_update sends, receives and reconnects. now is a monotonic time in milliseconds. */
static inline tl_state tl_update(tl_client *c, uint64_t now) {
	static const uint8_t zero[20] = {0};
	c->now = now;
	if (c->state == TL_CONNECTED && now - c->began > TL__PATIENCE) c->pause = 0;
	if (c->state == TL_CONNECTING && now >= c->retry) {
		int begin = !c->trying || now - c->began > TL__PATIENCE, ready;
		if (begin) c->trying = 1, c->began = now;
		ready = c->config.connect(c->config.user, begin);
		if (ready > 0) tl__begin(c);
		if (ready < 0) tl__down(c);
	}
	tl__receive(c);
	if (c->draining && c->state != TL_CLOSED) tl__drain(c);
	if (c->state != TL_JOINING && c->state != TL_CONNECTED) return c->state;
	if (c->size && now - c->heard > TL__SILENCE && now - c->since > TL__SILENCE) return tl__down(c), c->state;
	if (!c->size && now - c->heard > TL__IDLE) tl__frame(c, TL__HEARTBEAT, 0, zero, 20);
	while (c->state == TL_CONNECTED && c->queued < c->kept) {
		size_t n = 4 + (size_t)tl__get(c->keep + c->queued, 4);
		if (c->size + n > sizeof c->out - TL__RESERVE) break;
		tl__frame(c, TL__DATA, 0, c->keep + c->queued + 6, n - 6);
		c->queued += n;
	}
	if (c->size && now >= c->due) c->timeouts++, tl__lost(c);
	tl__flush(c);
	if (c->owed && now - c->owed_since >= 20) tl__part(c, c->next, 0);
	return c->state;
}

static inline int tl__reject_send(tl_client *c, const char *error) {
	c->send_error = error;
	return -1;
}

/* tl_send sends a message, now or when the client is connected. On failure it returns -1 and sets send_error. */
static inline int tl_send(tl_client *c, const void *data, size_t size) {
	uint8_t *p = c->keep + c->kept;
	if (c->state == TL_CLOSED) return tl__reject_send(c, "client is closed; see tl_client.reason");
	if (c->draining || c->closing) return tl__reject_send(c, "client is closing; send before tl_close");
	if (size > TL_LARGEST) return tl__reject_send(c, "message exceeds 32768 bytes; split the message");
	if (c->kept + 18 + size > TL_KEEP) return tl__reject_send(c, "send buffer is full; retry after tl_update, or define a larger TL_KEEP");
	p = tl__put(tl__put(tl__put(p, 14 + size, 4), TL__DATA, 1), 0, 5); /* no flags, channel 0 */
	p = tl__put(p, ++c->last, 8);
	if (size) memcpy(p, data, size);
	c->kept += 18 + size;
	return 0;
}

/* tl_send_unreliable sends a message that may be lost. On failure it returns -1 and sets send_error. */
static inline int tl_send_unreliable(tl_client *c, const void *data, size_t size) {
	uint8_t d[19 + TL_UNRELIABLE], *p = d;
	if (size > TL_UNRELIABLE) return tl__reject_send(c, "unreliable message exceeds 1000 bytes; use tl_send");
	if (c->state != TL_CONNECTED) return tl__reject_send(c, "client is not connected; wait for TL_CONNECTED");
	p = tl__put(tl__put(tl__put(tl__put(p, 0, 1), 14 + size, 4), TL__DATA, 1), TL__LOOSE, 1);
	p = tl__put(tl__put(p, 0, 4), ++c->loose_sent, 8);
	if (size) memcpy(p, data, size);
	c->config.send(c->config.user, d, 19 + size);
	return 0;
}

/* tl_close waits up to 5 s for the room to acknowledge all messages, and then leaves. If some remain, it calls gap. Call tl_update
   until it returns TL_CLOSED, then close the connection. */
static inline void tl_close(tl_client *c) {
	if (c->kept && !c->closing && c->state != TL_CLOSED) c->draining = 1;
	else tl__leave(c);
}

/* tl_reopen reconnects after close code 4002 or 4401 and resends kept messages. Call it once config.token has a new token. */
static inline void tl_reopen(tl_client *c) {
	c->closing = c->draining = 0;
	c->drain_by = 0;
	c->reopened = c->last + 1;
	tl__down(c);
}

#endif
