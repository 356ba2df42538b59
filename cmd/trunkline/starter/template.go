package starter

import (
	"embed"
	"io/fs"
)

// A Template names a game. A project consists of the template's folder and the shared folder, which have no file in common.
type Template string

const (
	FourInARow Template = "four-in-a-row"
	Shooter    Template = "shooter"
)

// Templates lists all templates.
var Templates = []Template{FourInARow, Shooter}

const sharedFolder = "shared"

//go:embed all:templates
var embedded embed.FS

func folder(name string) fs.FS {
	files, _ := fs.Sub(embedded, "templates/"+name) // fails only for an invalid name
	return files
}
