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

// Read must return at least one record, in order from start, and none from end on.
func (s spool) Read(_ context.Context, _ int32, start, end int64) (records []batch.Record, _ error) {
	for offset := start; offset < end; offset++ {
		value, err := os.ReadFile(filepath.Join(string(s), strconv.FormatInt(offset, 10)))
		if err != nil {
			return nil, err
		}
		records = append(records, batch.Record{Offset: offset, Value: value})
	}
	return records, nil
}
