/* Shared code of the examples. It sends lines from standard input to a room and prints the room's messages. Lines that start
 * with ~ are sent unreliably. At the end of the input it waits for all acknowledgements and leaves. */
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "../trunkline.h"

static const char *host, *port, *token;

static int open_socket(void) {
	struct addrinfo hints, *list, *a;
	int fd = -1;
	memset(&hints, 0, sizeof hints);
	hints.ai_socktype = SOCK_DGRAM;
	if (getaddrinfo(host, port, &hints, &list)) return -1;
	for (a = list; a && fd < 0; a = a->ai_next) {
		fd = socket(a->ai_family, a->ai_socktype, 0);
		if (fd >= 0 && connect(fd, a->ai_addr, a->ai_addrlen)) close(fd), fd = -1;
	}
	freeaddrinfo(list);
	if (fd >= 0) fcntl(fd, F_SETFL, O_NONBLOCK);
	return fd;
}

static const char *get_token(void *user) {
	(void)user;
	return token;
}

static void print_message(void *user, const void *data, size_t size, int unreliable) {
	(void)user;
	printf("%s%.*s\n", unreliable ? "~" : "", (int)size, (const char *)data);
	fflush(stdout);
}

static void print_gap(void *user) {
	(void)user;
	fprintf(stderr, "messages may be missing\n");
}

static uint64_t milliseconds(void) {
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* run needs a config with connect, send and receive. */
static int run(int argc, char **argv, tl_config config) {
	static tl_client c;
	char line[1001];
	uint64_t began = milliseconds();
	int in = 1, told = 0, random = open("/dev/urandom", O_RDONLY);
	tl_state before = TL_CLOSED;
	if (argc != 5 || read(random, config.client_id, sizeof config.client_id) != sizeof config.client_id) {
		fprintf(stderr, "usage: %s HOST PORT ROOM TOKEN\n", argv[0]);
		return 2;
	}
	close(random);
	host = argv[1], port = argv[2], config.room = argv[3], token = argv[4];
	config.token = get_token;
	config.message = print_message;
	config.gap = print_gap;
	setvbuf(stdin, NULL, _IONBF, 0); /* so that poll sees every line */
	tl_init(&c, &config);
	while (tl_update(&c, milliseconds()) != TL_CLOSED) {
		struct pollfd p = {0, POLLIN, 0};
		if (c.state == TL_CONNECTED && before != TL_CONNECTED) fprintf(stderr, "connected\n");
		before = c.state;
		if (c.state == TL_CONNECTED) told = 1;
		else if (!told && milliseconds() - began > 7000) {
			told = 1;
			fprintf(stderr, "not connected after 7 s (close code %d): check the port, and start a backend\n", c.code);
		}
		if (!in && !c.kept && !c.closing) tl_close(&c);
		if (poll(&p, in ? 1 : 0, 5) < 1 || c.state != TL_CONNECTED || c.kept > TL_KEEP / 2) continue;
		in = fgets(line, sizeof line, stdin) != NULL;
		line[strcspn(line, "\n")] = 0;
		if (in && line[0] == '~') tl_send_unreliable(&c, line + 1, strlen(line + 1));
		else if (in) tl_send(&c, line, strlen(line));
	}
	if (c.code != 1000) fprintf(stderr, "closed: %d %s\n", c.code, c.reason);
	return c.code != 1000;
}
