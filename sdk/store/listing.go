package store

import (
	"context"
	"slices"
)

// listing is what the names of the files in a room's folder say.
type listing struct {
	numbers  []uint64 // of the records, ascending
	nameFile string   // the newest file with the room's name, or empty
	marked   uint64   // the number of the newest marker, or 0
}

func listFiles(ctx context.Context, bucket Bucket, folder string) (listing, error) {
	names, err := bucket.List(ctx, folder)
	return parseListing(names), err
}

func parseListing(names []string) (l listing) {
	for _, name := range names {
		if number, ok := recordNumber(name); ok {
			l.numbers = append(l.numbers, number)
		} else if number, ok := markerNumber(name); ok {
			l.marked = max(l.marked, number)
		} else if isNameFile(name) {
			l.nameFile = max(l.nameFile, name)
		}
	}
	slices.Sort(l.numbers)
	return l
}

// newest returns the highest record number, or 0 if there is no record.
func (l listing) newest() uint64 {
	if len(l.numbers) == 0 {
		return 0
	}
	return l.numbers[len(l.numbers)-1]
}

// listFolder returns the numbers of a room's records in ascending order, and its newest name file, if any.
func listFolder(ctx context.Context, bucket Bucket, folder string) (numbers []uint64, nameFile string, err error) {
	files, err := listFiles(ctx, bucket, folder)
	return files.numbers, files.nameFile, err
}
