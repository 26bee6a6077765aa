package join

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewriteChunks rewrites the rows in the index of an Unbounded whose sides are append-only, and which has no condition,
// TTL or horizon. All its rows are in chunks.
func RewriteChunks(keyColumns int, sides [2]plan.RewriteValue) plan.RewriteRow {
	return func(stored plan.StoredRow) (chunk []byte, _ error) {
		side, row, err := opstate.SplitIndexKey(stored.Key, keyColumns)
		if err != nil {
			return nil, err
		}
		if side >= len(sides) || row[0] != chunkOfRows {
			return nil, errors.New("an earlier release has ordered the join's rows by their fields")
		}
		r := enc.NewReader(stored.Value)
		for len(r.Rest()) > 0 {
			fields, err := sides[side](r.Bytes())
			if err = cmp.Or(r.Err(), err); err != nil {
				return nil, err
			}
			chunk = enc.AppendBytes(chunk, fields)
		}
		return chunk, nil
	}
}

// RewriteUnbounded rewrites the rows in the index of an Unbounded without a TTL, Times, a Range or a shared side.
func RewriteUnbounded(keyColumns int, sides [2]plan.RewriteValue) func(key, val []byte) (newKey, newVal []byte, _ error) {
	chunks := RewriteChunks(keyColumns, sides)
	return func(key, val []byte) (_, _ []byte, _ error) {
		part, fields, err := opstate.SplitIndexKey(key, keyColumns)
		switch isSide := part < len(sides); {
		case errors.Is(err, enc.ErrMalformed) && !isSide: // the pairs of a row without fields
			return key, val, nil
		case err != nil:
			return nil, nil, err
		case isSide && fields[0] == chunkOfRows:
			val, err = chunks(plan.StoredRow{Key: key, Value: val})
			return key, val, err
		case isSide:
			fields = fields[1:]
		}
		converted, err := sides[part%len(sides)](fields)
		return slices.Concat(key[:len(key)-len(fields)], converted), val, err
	}
}

// RewriteInterval rewrites the waiting rows in the state of an Interval.
func RewriteInterval(keyColumns int, sides [2]plan.RewriteValue) plan.RewriteRow {
	w := &intervalRewriter{sides: sides, segments: segments{keys: newSlotKeys(keyColumns)}}
	return func(row plan.StoredRow) ([]byte, error) {
		switch {
		case state.IsIndexKey(row.Key):
			return w.mapEntry(row.Value)
		case bytes.HasPrefix(row.Key, w.segments.keys.prefix):
			return w.segmentRow(row)
		}
		earliest, val := splitOverdue(row.Value)
		rewrite := w.list
		if inMaps(val) {
			rewrite = w.maps
		}
		val, err := rewrite(val)
		return withOverdue(earliest, val), err
	}
}

type intervalRewriter struct {
	sides    [2]plan.RewriteValue
	segments segments
	// The index of a segment is rewritten together with its entries, which are the next row.
	entriesKey, entries []byte
}

func (w *intervalRewriter) list(val []byte) ([]byte, error) {
	var o Interval
	err := o.load(val)
	for i := 0; i < len(o.kept) && err == nil; i++ {
		r := &o.kept[i]
		r.wire, err = w.sides[r.side](r.wire)
	}
	sortRows(o.kept)
	return o.store(nil, o.kept), err
}

func (w *intervalRewriter) maps(val []byte) ([]byte, error) {
	h, err := readMapsHead(val)
	for side := 0; side < len(h.roots) && err == nil; side++ {
		h.roots[side], err = opstate.RewriteMap(h.roots[side], w.mapEntry)
	}
	return h.append(nil), err
}

func (w *intervalRewriter) mapEntry(val []byte) ([]byte, error) {
	r := enc.NewReader(val)
	flags := r.Byte()
	wire, err := w.sides[flags&1](r.Rest())
	return append([]byte{flags}, wire...), cmp.Or(r.Err(), err)
}

// segmentRow rewrites a directory, or the index or the entries of a segment.
func (w *intervalRewriter) segmentRow(row plan.StoredRow) ([]byte, error) {
	if bytes.Equal(row.Key, w.entriesKey) {
		return w.entries, nil
	}
	s := &w.segments
	c := &plan.KeyContext{Shard: state.ShardOf(row.Key, row.Shards), Node: row.Get}
	if err := s.begin(c, row.Shards); err != nil || bytes.Equal(row.Key, s.directory) {
		return row.Value, err
	}
	i := slices.IndexFunc(s.stored, func(g segment) bool { return bytes.Equal(s.indexKey(c, &g), row.Key) })
	if i < 0 {
		return nil, corruptSegment(errors.New("its directory does not list it"))
	}
	g := &s.stored[i]
	if err := cmp.Or(s.loadIndex(c, g), s.loadEntries(c, g)); err != nil {
		return nil, err
	}
	w.entriesKey = slices.Clone(s.entriesKey(c, g))
	return w.segment(g)
}

// segment sets w.entries to the rewritten entries of a segment, and returns their index.
func (w *intervalRewriter) segment(g *segment) (index []byte, err error) {
	index = slices.Clone(g.index)
	w.entries = nil
	for bucket := range slices.Chunk(index, bucketBytes) {
		if binary.LittleEndian.Uint64(bucket) == 0 {
			continue
		}
		offset := min(uint64(binary.LittleEndian.Uint32(bucket)), uint64(len(g.entries)))
		binary.LittleEndian.PutUint32(bucket, uint32(len(w.entries)))
		r := enc.NewReader(g.entries[offset:])
		w.entries = enc.AppendBytes(w.entries, r.Bytes())
		for wire := r.Nullable(); wire != nil; wire = r.Nullable() {
			if wire, err = w.sides[g.side](wire); err != nil {
				return nil, err
			}
			w.entries = enc.AppendUint64(enc.AppendNullable(w.entries, wire), r.Uint64())
		}
		if r.Err() != nil {
			return nil, corruptSegment(r.Err())
		}
		w.entries = append(w.entries, 0)
	}
	return index, nil
}
