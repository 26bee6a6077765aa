package filesink

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// feed calls add for each row of one file. It can be called again, and then yields the same rows.
type feed func(add func(*sink.Record) error) error

// folders calls write with the rows of each directory, in the order of their names.
type folders func(write func(folder string, rows feed) error) error

func inOrder(feeds map[string]feed) folders {
	return func(write func(string, feed) error) error {
		for _, folder := range slices.Sorted(maps.Keys(feeds)) {
			if err := write(folder, feeds[folder]); err != nil {
				return err
			}
		}
		return nil
	}
}

// maxGroupBytes limits the rows that are collected in one pass over a stream.
const maxGroupBytes = 128 << 20

// grouper groups the records of an output by their directory.
type grouper struct {
	out      *sink.Output
	folderOf func(*sink.Record) (string, error)
}

// byFolder groups an output by directory. It reads a stream once to measure the directories, and then once for as many
// of them as fit in memory together.
func byFolder(out *sink.Output, folderOf func(*sink.Record) (string, error)) folders {
	g := grouper{out, folderOf}
	return func(write func(string, feed) error) error {
		sizes, err := g.measure()
		if err != nil {
			return err
		}
		for rest := slices.Sorted(maps.Keys(sizes)); len(rest) > 0; {
			n := 1
			for size := sizes[rest[0]]; n < len(rest) && g.fits(size+sizes[rest[n]]); n++ {
				size += sizes[rest[n]]
			}
			if err := g.writeGroup(rest[:n], write); err != nil {
				return err
			}
			rest = rest[n:]
		}
		return nil
	}
}

// fits reports whether rows of the given size can be collected at once.
func (g grouper) fits(size int64) bool {
	stream := g.out.Stream
	return stream == nil || size <= maxGroupBytes && (stream.Room == 0 || size <= stream.Room/2)
}

// measure returns the memory that the rows of each directory take.
func (g grouper) measure() (map[string]int64, error) {
	sizes := map[string]int64{}
	err := g.each(func(folder string, _ batch.Partition, r *sink.Record) error {
		size, known := sizes[folder]
		if !known && folder != "" && !isFolder(folder) {
			return badRow(fmt.Errorf("%q is not a subdirectory of the sink's directory", folder),
				"use a relative path with slashes, in which no name begins with a dot")
		}
		sizes[folder] = size + int64(r.Size())
		return nil
	})
	return sizes, err
}

// collectedRow is the value of a record, and its location for errors.
type collectedRow struct {
	partition batch.Partition
	offset    int64
	value     []byte
}

// writeGroup calls write for consecutive directories. It collects their rows first, unless there is only one.
func (g grouper) writeGroup(group []string, write func(string, feed) error) error {
	if len(group) == 1 {
		return write(group[0], g.feedOf(group[0]))
	}
	rows := map[string][]collectedRow{}
	err := g.each(func(folder string, p batch.Partition, r *sink.Record) error {
		if group[0] <= folder && folder <= group[len(group)-1] {
			// The value is copied, because it may share its memory with the rows of other directories.
			rows[folder] = append(rows[folder], collectedRow{p, r.Offset, bytes.Clone(r.Value)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, folder := range group {
		if err := write(folder, feedFrom(rows[folder])); err != nil {
			return err
		}
	}
	return nil
}

// feedOf returns a feed that reads the output, and skips the rows of other directories.
func (g grouper) feedOf(wanted string) feed {
	return func(add func(*sink.Record) error) error {
		return g.each(func(folder string, _ batch.Partition, r *sink.Record) error {
			if folder != wanted {
				return nil
			}
			return add(r)
		})
	}
}

func feedFrom(rows []collectedRow) feed {
	return func(add func(*sink.Record) error) error {
		var r sink.Record
		for _, row := range rows {
			r.Value = row.value
			if err := add(&r); err != nil {
				return located(err, row.partition, row.offset)
			}
		}
		return nil
	}
}

// each calls f for each record of the output, with its directory.
func (g grouper) each(f func(folder string, p batch.Partition, r *sink.Record) error) error {
	for p, r := range g.out.All() {
		folder, err := g.folderOf(r)
		if err == nil {
			err = f(folder, p, r)
		}
		if err != nil {
			return located(err, p, r.Offset)
		}
	}
	return g.out.Err()
}

// located adds a record's location to an error.
func located(err error, p batch.Partition, offset int64) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e.At(p, offset)
	}
	return err
}
