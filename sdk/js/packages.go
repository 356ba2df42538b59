package js

import "embed"

// Packages has the folders client and backend, as npm would install them.
//
//go:embed client/*.js client/package.json client/README.md client/types
//go:embed backend/*.js backend/package.json backend/README.md backend/types
var Packages embed.FS
