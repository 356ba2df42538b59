package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// This file refuses to start a new store at a path or prefix with an invisible character. sdk/js/backend/store/location.js does the same.

// invisible matches the characters that print as nothing, except the two joiners, which some scripts and emoji need within a word.
const invisible = `[\p{Cc}\p{Zl}\p{Zp}\x{34f}\x{115f}\x{1160}\x{3164}\x{ffa0}]|[^\P{Cf}\x{200c}\x{200d}]`

// hiddenCharacter finds an invisible character anywhere in a path, and white space or a joiner at either end of one of its parts.
var hiddenCharacter = regexp.MustCompile(`(` + invisible + `)|(?:^|/)([\p{Zs}\p{Cf}])|([\p{Zs}\p{Cf}])(?:/|$)`)

// refuseHiddenLocation fails the creation of a new store's ID file if the store's prefix or path has an invisible character, such as the
// CR of an env file, and so only looks like the intended one. It allows all other files, and a store that already exists there.
func refuseHiddenLocation(ctx context.Context, bucket listableBucket, location, folder, name string) error {
	if folder != idFolder || name != idName {
		return nil
	}
	match := hiddenCharacter.FindStringSubmatch(location)
	if match == nil {
		return nil
	}
	if exists, err := holdsStore(ctx, bucket); exists || err != nil {
		return err
	}
	character := []rune(strings.Join(match[1:], ""))[0]
	return fmt.Errorf("%+q has the invisible character %U, so it would start a new, empty store; remove the character", location, character)
}

type listableBucket interface {
	Bucket
	FolderLister
}

func holdsStore(ctx context.Context, bucket listableBucket) (bool, error) {
	if _, err := bucket.Read(ctx, idFolder, idName); !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}
	folders, err := bucket.Folders(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(folder, folderPrefix) }), err
}
