/* Drives the C client for the test, over DTLS as in the example. program_test.go describes its arguments, commands and events. */
#define TL_MESSAGE (1 << 20)
#define main example
#include "../../../sdk/c/examples/dtls.c"
#undef main

static char **ports;
static int count, next, at;

static int connect_next(void *user, int first) {
	if (first) {
		at = next++ % count;
		port = ports[at];
	}
	return dtls_connect(user, first);
}

static void print_event(void *user, const void *data, size_t size, int unreliable) {
	static unsigned char text[4 * (TL_MESSAGE / 3 + 1) + 1];
	(void)user;
	(void)unreliable;
	EVP_EncodeBlock(text, (const unsigned char *)data, (int)size);
	printf("message %s\n", text);
}

static void say_gap(void *user) {
	(void)user;
	printf("gap\n");
}

/* run_command runs a command. It returns -1 if the client has no space for the message yet. */
static int run_command(tl_client *c, char *line) {
	static uint8_t data[TL_LARGEST + 2]; /* decodes to a multiple of 3 bytes */
	size_t n;
	char *text = strchr(line, ' ');
	if (!text) return c->kept ? -1 : (tl_close(c), 0);
	n = (size_t)EVP_DecodeBlock(data, (unsigned char *)text + 1, (int)strlen(text + 1));
	for (text = strchr(text, '='); text && *text; text++) n--;
	if (line[0] == 's') return tl_send(c, data, n);
	tl_send_unreliable(c, data, n);
	return 0;
}

int main(int argc, char **argv) {
	static tl_client c;
	static char in[1 << 20];
	size_t size = 0;
	tl_state before = TL_CLOSED;
	tl_config config;
	memset(&config, 0, sizeof config);
	if (argc < 4 || getentropy(config.client_id, sizeof config.client_id)) return 2;
	config.room = argv[1], token = argv[2], ports = argv + 3, count = argc - 3, host = "127.0.0.1";
	config.token = get_token, config.message = print_event, config.gap = say_gap;
	config.backend_version = getenv("BACKEND_VERSION");
	config.connect = connect_next, config.send = dtls_send, config.receive = dtls_receive;
	context = SSL_CTX_new(DTLS_client_method());
	SSL_CTX_set_options(context, SSL_OP_NO_QUERY_MTU);
	SSL_CTX_set_default_verify_paths(context);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_alpn_protos(context, (const unsigned char *)"\13trunkline/1", 12);
	tl_init(&c, &config);
	tl_set_app(&c, getenv("APP"));
	while (tl_update(&c, milliseconds()) != TL_CLOSED) {
		struct pollfd p = {0, POLLIN, 0};
		char *end;
		if (c.state == TL_CONNECTED && before != TL_CONNECTED) printf("connected %d\n", at);
		before = c.state;
		fflush(stdout);
		while ((end = (char *)memchr(in, '\n', size)) != NULL) {
			size_t line = (size_t)(end + 1 - in);
			*end = 0;
			if (run_command(&c, in)) {
				*end = '\n';
				break;
			}
			memmove(in, in + line, size - line);
			size -= line;
		}
		if (poll(&p, size < sizeof in ? 1 : 0, 1) > 0) {
			ssize_t n = read(0, in + size, sizeof in - size);
			if (n <= 0) return 1;
			size += (size_t)n;
		}
	}
	printf("closed %d %s\n", c.code, c.reason);
	SSL_shutdown(ssl);
	return 0;
}
