package pebblestate

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/tridentd/tridentd/state"
)

// A large write is cut into sections, whose tables can be built in parallel. The cuts depend only on the write, so its
// tables are the same on any number of cores.

// section holds the operations of a write in one range of keys. Its range deletions stay within that range.
type section struct {
	volume     // an estimate
	operations stream
}

// volume counts operations and the total size of their keys and values.
type volume struct{ keys, bytes int64 }

// weight measures how much of an SSTable the volume fills, in keys. Long rows count as several keys each.
func (v volume) weight() int64 { return max(v.keys, v.bytes/(streamTableBytes/streamTableKeys)) }

func (v *volume) count(key, value []byte) {
	v.keys++
	v.bytes += int64(len(key) + len(value))
}

func volumeOf(sets ...*state.WriteSet) (v volume) {
	for _, s := range sets {
		if s.Spilled != nil {
			keys, bytes := s.Spilled.Size()
			v.keys += keys
			v.bytes += bytes
		}
		for _, writes := range s.Shards {
			for i := range writes {
				v.count(writes[i].Key, writes[i].Value)
			}
		}
	}
	return v
}

// sections are in key order.
type sections []section

// emit emits the operations of all sections, in order.
func (all sections) emit(emit emitFunc) error {
	for _, s := range all {
		if err := s.operations(emit); err != nil {
			return err
		}
	}
	return nil
}

// ownTableKeys is the number of writes from which a state gets its own SSTable. Reads of other states then skip that
// SSTable by its key range, and compacting it does not rewrite the other states.
const ownTableKeys = 8 << 10

// group joins small adjacent sections, so that they share an SSTable. tableKeys is the weight of a full table.
func (all sections) group(tableKeys int64) (groups []sections) {
	isLarge := func(v volume) bool { return v.keys >= ownTableKeys || v.weight() >= tableKeys/4 }
	var open volume // the volume of the last group
	for i, s := range all {
		if i == 0 || isLarge(open) || isLarge(s.volume) {
			groups = append(groups, nil)
			open = volume{}
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], s)
		open.keys += s.keys
		open.bytes += s.bytes
	}
	return groups
}

// sectionOf returns a section of sorted operations.
func sectionOf(ops ...operation) section {
	s := section{operations: func(emit emitFunc) error {
		for _, op := range ops {
			if err := emit(op.kind, op.key, op.value); err != nil {
				return err
			}
		}
		return nil
	}}
	for _, op := range ops {
		s.count(op.key, op.value)
	}
	return s
}

// cutState cuts the writes of a state into equal ranges of shards. emitRange emits those with from <= shard < to.
//
// Each range aims at 15/16 of a full SSTable. The margin is for uneven shards, whose overflow would create a tiny one.
func cutState(db *DB, all volume, emitRange func(from, to int, emit emitFunc) error) sections {
	shards := int64(db.format.Shards)
	target := db.opts.tableKeys - db.opts.tableKeys/16
	shardsPerRange := max(shards*target/max(all.weight(), 1), 1)
	ranges := (shards + shardsPerRange - 1) / shardsPerRange
	cut := make(sections, ranges)
	for i := range ranges {
		from, to := int(i*shards/ranges), int((i+1)*shards/ranges)
		cut[i] = section{
			volume:     volume{keys: all.keys / ranges, bytes: all.bytes / ranges},
			operations: func(emit emitFunc) error { return emitRange(from, to, emit) },
		}
	}
	return cut
}

// cutBatch cuts the sorted rows of a batch where a state ends or a table is full. It leaves out the other operations.
func cutBatch(db *DB, r batchrepr.Reader) (cut sections, _ error) {
	var open volume // the volume of the section that begins at start
	var openState uint64
	start := r
	endBefore := func(rest batchrepr.Reader) {
		if open.keys > 0 {
			cut = append(cut, section{volume: open, operations: rowsOfBatch(start[:len(start)-len(rest)])})
		}
		start = rest
		open = volume{}
	}
	for len(r) > 0 {
		at := r
		_, key, value, _, err := r.Next()
		if err != nil {
			return nil, err
		}
		if key[0] != kindRow {
			continue
		}
		if id, _ := binary.Uvarint(key[1:]); id != openState || open.weight() >= db.opts.tableKeys {
			endBefore(at)
			openState = id
		}
		open.count(key, value)
	}
	endBefore(r)
	return cut, nil
}

// rowsOfBatch returns the operations of a batch that change rows.
func rowsOfBatch(batch batchrepr.Reader) stream {
	return func(emit emitFunc) error {
		for r := batch; len(r) > 0; {
			kind, key, value, _, err := r.Next()
			if err == nil && key[0] == kindRow {
				err = emit(kind, key, value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}
