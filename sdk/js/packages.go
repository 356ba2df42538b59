package js

import "embed"

// Packages has the folders client, backend and rooms, as npm would install them.
//
//go:embed client/*.js client/package.json client/README.md client/types
//go:embed backend/*.js backend/*/*.js backend/package.json backend/README.md backend/types
//go:embed rooms/*/*.js rooms/package.json rooms/README.md rooms/types
var Packages embed.FS
