/* Prints the reconnect policy for each close code. test/node compares the output with the Go table. */
#include <stdio.h>

#include "../trunkline.h"

static tl_client c;

int main(void) {
	int code;
	for (code = 0; code < 65536; code++) {
		c.state = TL_CONNECTED;
		c.pause = 0;
		tl__closed(&c, code);
		puts(c.state == TL_CLOSED ? "never" : c.retry < 100 ? "now" : "later");
	}
	return 0;
}
