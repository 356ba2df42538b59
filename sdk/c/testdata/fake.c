/* Tests trunkline.h against a fake node. test/node compiles and runs this file. */
#include <stdio.h>
#include <stdlib.h>

#define TL_MESSAGE 5000 /* less than the node sends */
#include "../trunkline.h"

static tl_client c;
static uint8_t got[65536]; /* the client's stream */
static uint8_t next[2048]; /* the datagram that the client gets next */
static size_t next_size;
static uint64_t offset; /* position in the node's stream */
static int left;        /* random datagrams left to deliver */
static int connects;
static uint64_t acknowledged; /* bytes of our stream */

static uint32_t below(uint32_t n) { return (uint32_t)rand() % n; }

static int on_connect(void *user, int begin) {
	(void)user, (void)begin;
	offset = 0;
	connects++;
	return 1;
}

static void on_send(void *user, const void *data, size_t size) {
	const uint8_t *d = (const uint8_t *)data;
	if (d[0] == 1) acknowledged = tl__get(d + 1, 8);
	uint64_t at = size > 17 ? tl__get(d + 9, 8) : sizeof got;
	(void)user;
	if (d[0] == 1 && at + size - 17 <= sizeof got) memcpy(got + at, d + 17, size - 17);
}

static int on_receive(void *user, void *data, size_t size) {
	int n = (int)next_size;
	(void)user, (void)size;
	memcpy(data, next, next_size);
	next_size = 0;
	return n;
}

static void on_message(void *user, const void *data, size_t size, int unreliable) {
	(void)user, (void)unreliable;
	if (below(2)) tl_send(&c, data, size);
	else tl_send_unreliable(&c, data, size);
}

static int gaps;

static void on_gap(void *user) {
	(void)user;
	gaps++;
}

static const char *on_token(void *user) {
	(void)user;
	return "token";
}

/* accept writes the beginning of the node's stream to next. */
static uint8_t *accept(void) {
	uint8_t *p = tl__put(tl__put(tl__put(next, 1, 1), 0, 8), 0, 8);
	memcpy(p, "TRK1\1\1\0\0\0\0", 10);
	p = tl__put(tl__put(tl__put(p + 10, 26, 4), TL__CONNECTED, 1), 0, 1);
	return tl__put(tl__put(tl__put(p, 0, 8), 1, 8), 1, 8);
}

/* accept_and_close accepts and closes the session in one datagram. */
static void accept_and_close(uint64_t code) {
	uint8_t *p = tl__put(tl__put(tl__put(accept(), 16, 4), TL__CLOSE, 1), 0, 1);
	next_size = (size_t)(tl__put(tl__put(tl__put(p, 0, 4), 0, 8), code, 2) - next);
}

/* Messages acknowledged right after a reconnect are still resent, because the node needs consecutive numbers. */
static int early_acknowledgement(const tl_config *config) {
	uint8_t *p;
	uint64_t i;
	tl_init(&c, config);
	for (i = 1; i <= 10; i++) tl_send(&c, "x", 1);
	tl_update(&c, 1);
	p = tl__put(tl__put(tl__put(tl__put(tl__put(accept(), 14, 4), TL__ACK, 1), 0, 1), 0, 4), 10, 8);
	next_size = (size_t)(p - next);
	tl_update(&c, 2);
	p = got + 10;
	p += 4 + tl__get(p, 4); /* Connect */
	for (i = 1; i <= 10; i++, p += 19)
		if (p[4] != TL__DATA || tl__get(p + 10, 8) != i) return printf("message %d was not sent\n", (int)i);
	return 0;
}

/* The client backs off if the backend closes every session right after accepting it. */
static int closed_each_time(const tl_config *config, uint64_t code) {
	uint64_t now;
	tl_init(&c, config);
	connects = 0;
	for (now = 1; now < 10000; now++) {
		if (c.state == TL_JOINING) accept_and_close(code);
		tl_update(&c, now);
	}
	if (connects < 3 || connects > 12) return printf("%d connections in 10 s after code %d\n", connects, (int)code);
	return 0;
}

/* The client must acknowledge a Close frame, because the node holds the connection until then. */
static int acknowledge_close(const tl_config *config, uint64_t code) {
	tl_init(&c, config);
	tl_update(&c, 1);
	accept_and_close(code);
	acknowledged = 0;
	tl_update(&c, 2);
	if (acknowledged != 10 + 30 + 20) return printf("after code %d, %d bytes are acknowledged\n", (int)code, (int)acknowledged);
	return 0;
}

static const char *on_long_token(void *user) {
	static char token[8193];
	(void)user;
	memset(token, 'x', 8192);
	return token;
}

/* The room name and the token have the maximum length. */
static int long_names(tl_config config) {
	config.room = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
	config.token = on_long_token;
	tl_init(&c, &config);
	tl_update(&c, 1);
	if (c.size != 10 + 6 + 64 + 2 + 64 + 2 + 8192 + 2) return printf("the first frame has %d bytes\n", (int)c.size);
	return 0;
}

static int explains_invalid_input(tl_config config) {
	static const uint8_t large[TL_LARGEST + 1] = {0};
	config.room = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef+";
	tl_init(&c, &config);
	if (!tl_send(&c, large, sizeof large) || !strstr(c.send_error, "split")) return printf("no advice for a large message\n");
	while (!tl_send(&c, large, 1000)) continue;
	if (!strstr(c.send_error, "TL_KEEP")) return printf("no advice for a full send buffer\n");
	if (tl_update(&c, 1) != TL_CLOSED || c.code != 4003 || !strstr(c.reason, "shorten")) return printf("no advice for a long name\n");
	tl_init(&c, &config);
	if (!tl_set_app(&c, "my-game") || tl_update(&c, 1) != TL_CLOSED || !strstr(c.reason, "64 hex")) return printf("no advice for an app ID\n");
	return 0;
}

/* The node fails before it reads the client's Close frame. */
static int leave_dead_node(const tl_config *config) {
	uint64_t now = 2;
	tl_init(&c, config);
	tl_update(&c, 1);
	next_size = (size_t)(accept() - next);
	tl_update(&c, now);
	tl_close(&c);
	while (now < 5000 && tl_update(&c, now) != TL_CLOSED) now++;
	if (c.state != TL_CLOSED || c.code != 1000) return printf("the client does not leave: state %d, code %d\n", c.state, c.code);
	return 0;
}

/* tl_close first delivers what tl_send has accepted, or else reports it. */
static int close_after_send(const tl_config *config, int acknowledges) {
	uint64_t now = 60000;
	uint8_t *p;
	tl_init(&c, config);
	gaps = 0;
	tl_send(&c, "x", 1);
	tl_close(&c);
	if (!tl_send(&c, "y", 1)) return printf("a closing client accepts a message\n");
	tl_update(&c, now);
	next_size = (size_t)(accept() - next);
	if (tl_update(&c, now) != TL_CONNECTED || !c.queued || c.closing) return printf("the client leaves before it has sent\n");
	if (acknowledges) {
		p = tl__put(tl__put(tl__put(next, 1, 1), 0, 8), c.got, 8);
		p = tl__put(tl__put(tl__put(tl__put(tl__put(p, 14, 4), TL__ACK, 1), 0, 1), 0, 4), 1, 8);
		next_size = (size_t)(p - next);
	}
	while (now < 70000 && tl_update(&c, now) != TL_CLOSED) now++;
	if (c.state != TL_CLOSED || c.code != 1000 || gaps != !acknowledges) return printf("state %d and %d gaps after tl_close\n", c.state, gaps);
	return 0;
}

/* A client with a full send buffer still renews its token. */
static int busy(tl_config config) {
	static const uint8_t message[1000] = {0};
	uint8_t *p;
	size_t before;
	config.token = on_long_token;
	tl_init(&c, &config);
	while (!tl_send(&c, message, sizeof message)) {}
	tl_update(&c, 1);
	next_size = (size_t)(accept() - next);
	tl_update(&c, 2);
	before = c.size;
	p = tl__put(tl__put(tl__put(tl__put(next, 1, 1), 0, 8), c.got, 8), 6, 4);
	next_size = (size_t)(tl__put(tl__put(tl__put(p, TL__TOKEN, 1), 0, 1), 60, 4) - next);
	tl_update(&c, 3);
	if (c.size != before + 6 + 4 + 8192) return printf("the new token is not sent: %d bytes wait\n", (int)before);
	return 0;
}

static int new_token(const tl_config *config) {
	tl_init(&c, config);
	tl_send(&c, "x", 1);
	tl_update(&c, 1);
	accept_and_close(4401);
	if (tl_update(&c, 2) != TL_CLOSED || c.code != 4401) return printf("the client ignores that its token has expired\n");
	tl_reopen(&c);
	tl_update(&c, 3);
	next_size = (size_t)(accept() - next);
	if (tl_update(&c, 4) != TL_CONNECTED || !c.queued) return printf("the client does not resume with a new token\n");
	return 0;
}

static const char *current_token;

static const char *on_current_token(void *user) {
	(void)user;
	return current_token;
}

/* connect_with makes the client reconnect with a token, and returns the number of its first kept message. */
static uint64_t connect_with(const char *token) {
	current_token = token;
	tl__down(&c);
	tl_update(&c, c.now + 10000);
	return tl__first(&c);
}

static int another_user(tl_config config) {
	config.token = on_current_token;
	tl_init(&c, &config);
	gaps = 0;
	tl_send(&c, "x", 1);
	connect_with("e30.eyJpZCI6ImFubiJ9.c2ln"); /* {"id":"ann"} */
	/* {"data":{"sub":"x"},"name":"\"}","id":"y","sub": "ann"} */
	if (connect_with("e30.eyJkYXRhIjp7InN1YiI6IngifSwibmFtZSI6IlwifSIsImlkIjoieSIsInN1YiI6ICJhbm4ifQ.c2ln") != 1 || connect_with(NULL) != 1 || gaps)
		return printf("the same user loses a message\n");
	/* {"data":{"id":"ann"},"id":"bob"} */
	if (connect_with("e30.eyJkYXRhIjp7ImlkIjoiYW5uIn0sImlkIjoiYm9iIn0.c2ln") != 2 || gaps != 1) return printf("another user resends a message\n");
	tl_send(&c, "y", 1);
	tl_reopen(&c);
	tl_send(&c, "z", 1);
	/* {"sub":"eve"} */
	if (connect_with("e30.eyJzdWIiOiJldmUifQ.c2ln") != 3 || !c.kept || gaps != 2) return printf("tl_reopen mixes up two users' messages\n");
	return 0;
}

/* random_datagram generates a nearly valid datagram. */
static int random_datagram(void *user, void *data, size_t size) {
	static const int types[] = {2, 2, 2, 2, 3, 4, 5, 17, 18, 24, 24, 25, 26, 27, 19, 99};
	uint8_t *d = (uint8_t *)data, *p = d + 17;
	size_t i, n;
	(void)user, (void)size;
	if (!left--) return below(3000) ? 0 : -1;
	tl__put(tl__put(tl__put(d, 1, 1), c.acked + below((uint32_t)c.sent + 2), 8), offset + (below(10) ? 0 : below(3000)), 8);
	if (!offset) memcpy(p, "TRK1\1\1\0\0\0\0", 10), p += 10;
	while (p < d + 900 && below(4)) {
		n = below(60);
		p = tl__put(tl__put(tl__put(p, below(200) ? n + 2 : below(40000), 4), (uint64_t)types[below(16)], 1), below(3) ? 0 : below(8), 1);
		for (i = 0; i < n; i++) p[i] = (uint8_t)(below(3) ? 0 : rand());
		if (n > 12) tl__put(p + 4, c.seen + below(3), 8);
		p += n;
	}
	offset += (uint64_t)(p - d) - 17;
	if (!below(20)) d[0] = 0;
	return (int)(p - d);
}

static int random_node(tl_config config) {
	int seed, i;
	uint64_t now = 0;
	config.receive = random_datagram;
	for (seed = 0; seed < 100; seed++) {
		srand((unsigned)seed);
		tl_init(&c, &config);
		for (i = 0; i < 1000; i++) {
			left = (int)below(4);
			if (tl_update(&c, now += below(30)) == TL_CLOSED) tl_init(&c, &config);
			if (c.kept > TL_KEEP || c.size > sizeof c.out || c.next > c.size || c.sent > c.size || c.queued > c.kept)
				return printf("seed %d leads to an invalid state\n", seed);
		}
	}
	return 0;
}

int main(void) {
	tl_config config;
	memset(&config, 0, sizeof config);
	config.room = "lobby";
	config.token = on_token;
	config.connect = on_connect;
	config.send = on_send;
	config.receive = on_receive;
	config.message = on_message;
	config.gap = on_gap;
	return early_acknowledgement(&config) || closed_each_time(&config, 4100) || closed_each_time(&config, 1012) || new_token(&config) ||
		explains_invalid_input(config) || another_user(config) || close_after_send(&config, 1) || close_after_send(&config, 0) ||
		long_names(config) || busy(config) || acknowledge_close(&config, 4401) || acknowledge_close(&config, 1012) || leave_dead_node(&config) || random_node(config);
}
