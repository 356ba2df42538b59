package js

import "embed"

// Link embeds rooms/page/link.js, the client side of the protocol of typed rooms, and the modules that it imports. The console's
// playground loads them unchanged.
//
//go:embed rooms/page/link.js rooms/shared/*.js
var Link embed.FS
