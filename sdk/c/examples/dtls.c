/* A client with OpenSSL:  cc dtls.c -o dtls -lssl -lcrypto
 * With `trunkline dev`, set SSL_CERT_FILE to the CA file that it prints. */
#define _DEFAULT_SOURCE
#include "lines.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

static SSL_CTX *context;
static SSL *ssl;

static int begin(void) {
	int fd = open_socket();
	struct sockaddr_storage peer;
	socklen_t size = sizeof peer;
	BIO *bio;
	if (fd < 0 || getpeername(fd, (struct sockaddr *)&peer, &size)) return -1;
	SSL_free(ssl); /* closes the previous socket */
	ssl = SSL_new(context);
	bio = BIO_new_dgram(fd, BIO_CLOSE);
	BIO_ctrl(bio, BIO_CTRL_DGRAM_SET_CONNECTED, 0, &peer);
	SSL_set_bio(ssl, bio, bio);
	if (!X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host)) { /* the host is a name */
		SSL_set_tlsext_host_name(ssl, host);
		SSL_set1_host(ssl, host);
	}
	DTLS_set_link_mtu(ssl, 1280);
	return 0;
}

static int dtls_connect(void *user, int first) {
	int n;
	(void)user;
	if (first && begin()) return -1;
	DTLSv1_handle_timeout(ssl);
	ERR_clear_error();
	if ((n = SSL_connect(ssl)) == 1) return 1;
	if (SSL_get_error(ssl, n) == SSL_ERROR_WANT_READ) return 0;
	ERR_print_errors_fp(stderr);
	return -1;
}

static void dtls_send(void *user, const void *data, size_t size) {
	(void)user;
	ERR_clear_error();
	SSL_write(ssl, data, (int)size);
}

static int dtls_receive(void *user, void *data, size_t size) {
	int n;
	(void)user;
	ERR_clear_error();
	if ((n = SSL_read(ssl, data, (int)size)) > 0) return n;
	return SSL_get_error(ssl, n) == SSL_ERROR_WANT_READ ? 0 : -1;
}

int main(int argc, char **argv) {
	tl_config config;
	int code;
	memset(&config, 0, sizeof config);
	config.connect = dtls_connect;
	config.send = dtls_send;
	config.receive = dtls_receive;
	context = SSL_CTX_new(DTLS_client_method());
	SSL_CTX_set_options(context, SSL_OP_NO_QUERY_MTU);
	SSL_CTX_set_default_verify_paths(context);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
	/* "+shared" lets a packet hold several records. It needs a receive that calls SSL_read even if the socket is not readable. */
	SSL_CTX_set_alpn_protos(context, (const unsigned char *)"\22trunkline/1+shared\13trunkline/1", 31);
	code = run(argc, argv, config);
	if (ssl) SSL_shutdown(ssl);
	SSL_free(ssl);
	SSL_CTX_free(context);
	return code;
}
