package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/wire"
)

// firstNameFile names the file in which a room's first writer stores the room's name in UTF-8. The room's ID follows from the name, so all
// writers agree and need no fencing. A later writer uses the file name-NUMBER, with the number of the record that its Open has written, so
// that a paused Delete cannot remove the name of a later room.
const firstNameFile = "name"

func isNameFile(file string) bool {
	number, ok := strings.CutPrefix(file, firstNameFile+"-")
	_, numbered := recordNumber(number)
	return ok && numbered || file == firstNameFile
}

func isRoomName(name string) bool {
	return name != "" && len(name) <= wire.MaxRoomName && utf8.ValidString(name)
}

// readName returns the name in a room's name file, or "" if the room has no such file. It fails if the file holds no valid name.
func readName(ctx context.Context, bucket Bucket, folder, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	data, err := bucket.Read(ctx, folder, file)
	if errors.Is(err, fs.ErrNotExist) { // a Delete has removed it
		return "", nil
	} else if err == nil && !isRoomName(string(data)) {
		return "", fmt.Errorf("the file %s/%s is damaged; write the room's name to it", folder, file)
	}
	return string(data), err
}

// createName validates the room's name and writes it to a file in the room's folder, unless name is empty or the room has one already. A
// stored name that is only the room's ID does not count: the new name replaces it, because its file sorts later.
func (w *Writer) createName(ctx context.Context, name string) error {
	isNamed := w.name != "" && folderPrefix+w.name != w.folder
	if isNamed || name == w.name || name == "" {
		return nil
	} else if !isRoomName(name) {
		return wire.ErrRoomName
	}

	file := firstNameFile
	if w.sealName != recordName(1) {
		file += "-" + w.sealName
	}
	if err := w.bucket.Create(ctx, w.folder, file, []byte(name)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	w.name = name
	return nil
}
