package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/wire"
)

// nameFile holds the room's name in UTF-8. The room's ID follows from the name, so all writers agree and need no fencing.
const nameFile = "name"

func isRoomName(name string) bool {
	return name != "" && len(name) <= wire.MaxRoomName && utf8.ValidString(name)
}

func (w *Writer) readName(ctx context.Context) (string, error) {
	if !w.named {
		return "", nil
	}
	data, err := w.bucket.Read(ctx, w.folder, nameFile)
	if err == nil && !isRoomName(string(data)) {
		return "", fmt.Errorf("the file %s/%s is damaged; write the room's name to it", w.folder, nameFile)
	}
	return string(data), err
}

func (w *Writer) createName(ctx context.Context, name string) error {
	if w.named || name == "" {
		return nil
	} else if !isRoomName(name) {
		return wire.ErrRoomName
	}
	if err := w.bucket.Create(ctx, w.folder, nameFile, []byte(name)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	w.named = true
	return nil
}
