package js

import "embed"

// Packages embeds the npm packages client, backend and rooms, each in a folder with its sources, types, package.json and README.
//
//go:embed client/*.js client/package.json client/README.md client/types
//go:embed backend/*.js backend/*/*.js backend/package.json backend/README.md backend/types
//go:embed rooms/*/*.js rooms/*/*/*.js rooms/package.json rooms/README.md rooms/types
var Packages embed.FS
