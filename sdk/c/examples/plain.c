/* A client without encryption, for nodes with --insecure-udp:  cc plain.c -o plain */
#define _DEFAULT_SOURCE
#include "lines.h"

static int fd = -1;
static uint8_t id[8]; /* connection ID, chosen by the node */

static int plain_connect(void *user, int first) {
	static const uint8_t zero[8] = {0};
	(void)user;
	if (first) {
		if (fd >= 0) close(fd);
		if ((fd = open_socket()) < 0) return -1;
	}
	if (recv(fd, id, sizeof id, 0) == sizeof id) return 1;
	send(fd, zero, sizeof zero, 0);
	return 0;
}

static void plain_send(void *user, const void *data, size_t size) {
	uint8_t d[1200];
	(void)user;
	memcpy(d, id, 8);
	memcpy(d + 8, data, size);
	send(fd, d, 8 + size, 0);
}

static int plain_receive(void *user, void *data, size_t size) {
	uint8_t d[2048];
	ssize_t n;
	(void)user;
	while ((n = recv(fd, d, sizeof d, 0)) >= 0)
		if (n > 8 && (size_t)n - 8 <= size && !memcmp(d, id, 8)) return (int)(memcpy(data, d + 8, (size_t)n - 8), n - 8);
	return 0;
}

int main(int argc, char **argv) {
	tl_config config;
	memset(&config, 0, sizeof config);
	config.connect = plain_connect;
	config.send = plain_send;
	config.receive = plain_receive;
	return run(argc, argv, config);
}
