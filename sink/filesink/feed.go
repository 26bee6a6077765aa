package filesink

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// feed calls add for each row of one file. It can be called again, and then yields the same rows.
type feed func(add func(*sink.Record) error) error

// byFolder groups a batch's records by the directory that their topic names. A stream is read again for each directory.
func byFolder(out *sink.Output) (map[string]feed, error) {
	all := map[string][]sink.Part{}
	for p := range sameFolder(out) {
		first := &p.Records[0]
		parts, known := all[first.Topic]
		if !known && first.Topic != "" && !isFolder(first.Topic) {
			return nil, batch.NewError(batch.Permanent, batch.CodeBadRecord, "write",
				fmt.Errorf("%q is not a subdirectory of the sink's directory", first.Topic),
				"use a relative path with slashes, in which no name begins with a dot").At(p.Partition, first.Offset)
		}
		if out.Stream == nil {
			parts = append(parts, p)
		}
		all[first.Topic] = parts
	}
	feeds := make(map[string]feed, len(all))
	for folder, parts := range all { // order: the directories are independent
		pieces := slices.Values(parts)
		if out.Stream != nil {
			pieces = sameFolder(out)
		}
		feeds[folder] = func(add func(*sink.Record) error) error {
			if err := addFolder(pieces, folder, add); err != nil {
				return err
			}
			return out.Err()
		}
	}
	return feeds, out.Err()
}

// sameFolder splits the output into runs of consecutive records that have the same Topic, and so the same directory.
func sameFolder(out *sink.Output) iter.Seq[sink.Part] {
	return func(yield func(sink.Part) bool) {
		for p := range out.Pieces() {
			for rest := p.Records; len(rest) > 0; {
				n := 1
				for n < len(rest) && rest[n].Topic == rest[0].Topic {
					n++
				}
				if !yield(sink.Part{Partition: p.Partition, Records: rest[:n]}) {
					return
				}
				rest = rest[n:]
			}
		}
	}
}

// addFolder calls add for each record that belongs to the given directory. It adds the record's location to an error.
func addFolder(pieces iter.Seq[sink.Part], folder string, add func(*sink.Record) error) error {
	for p := range pieces {
		if p.Records[0].Topic != folder {
			continue
		}
		for i := range p.Records {
			if err := add(&p.Records[i]); err != nil {
				if e, ok := errors.AsType[*batch.Error](err); ok {
					return e.At(p.Partition, p.Records[i].Offset)
				}
				return err
			}
		}
	}
	return nil
}
