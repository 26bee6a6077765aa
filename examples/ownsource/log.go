package main

import (
	"context"
	"os"
	"path/filepath"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/polled"
)

// spool is a directory with one file for each record, named 0, 1, 2, … A writer moves each finished file into it.
type spool string

func (s spool) Partitions(context.Context) ([]polled.Partition, error) {
	files, err := os.ReadDir(string(s))
	return []polled.Partition{{Number: 0, End: int64(len(files))}}, err
}

// Read must return at least one record, in order from start, and none from the range's end on. One is enough.
func (s spool) Read(_ context.Context, _ int32, start, _ int64) ([]batch.Record, error) {
	value, err := os.ReadFile(filepath.Join(string(s), strconv.FormatInt(start, 10)))
	return []batch.Record{{Offset: start, Value: value}}, err
}
