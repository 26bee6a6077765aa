package execute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// firstBlockRows is the size of a scan's first block, which is enough for the usual LIMIT. Later ones grow.
const firstBlockRows = 16

// scan reads a stored table.
type scan struct {
	*frame
	*spanner
	table    *query.Table
	within   *query.Selection // nil for all rows
	keyOrder bool
	// keepsKeys says that storedKey may be called.
	keepsKeys bool
	// The columns of the key and of the value, up to the last that is needed. One that is not needed is nil.
	keyColumns, valueColumns []*vec.Column
	texts                    []scaledText

	rowsRead int64 // in all runs
	emit     consumer
	capacity int // of the current block
	// The rows of the block.
	keyData, valueData []byte
	keyEnds, valueEnds []int
	keys, values       [][]byte // what has not been decoded
	wholeKeys          [][]byte
	decoded            []value.Value
	failure            error // of add
	stored             int   // the bytes of the rows in the store, also those that have not been copied
	memory             account
	// lacks is the size that the block must reserve before it can take the next row, or 0.
	lacks int
}

func (c *compiler) table(n *node, need []id, w want) *rows {
	t := c.query.Tables[n.Name]
	if t.supplied != nil {
		return c.supplied(n, t, need)
	}
	a := c.chooseAccess(n, w)
	s := &scan{spanner: c.newSpanner(a, w.seek), table: t.stored, keyOrder: w.keyOrder || a.sorted > 0}
	s.within = t.within
	s.memory = c.account()
	s.frame, _ = newFrame(n, nil)
	stored, keys := query.Columns(t.stored.Schema), len(t.stored.Schema.Key)
	columns := make([]*vec.Column, len(stored))
	var conversions []*expr
	for _, needed := range need {
		i := slices.Index(algebra.IDs(n.Into), needed)
		if text := s.addScaledText(t, n.Into[i].Name); text != nil {
			s.columns[needed] = text
			conversions = append(conversions, n.Exprs[i])
			continue
		}
		declared, _, _ := t.column(n.Into[i].Name)
		at := slices.IndexFunc(stored, func(c state.Column) bool { return c.Name == declared.Name })
		columns[at] = newColumn(declared.Stored)
		s.columns[needed] = columns[at]
		conversions = append(conversions, n.Exprs[i])
	}
	s.keyColumns, s.valueColumns = trimmed(columns[:keys]), trimmed(columns[keys:])
	out := &rows{frame: s.frame, run: c.watchScan(n, w, a, s), sorted: a.sorted}
	for i, e := range a.equal {
		if a.parts[i].form != asText { // all times of a day have the text of its date
			out.satisfied = append(out.satisfied, e.term)
		}
	}
	if w.tiesByKey && a.sorted < len(w.order) && t.stored.Stream == nil {
		s.keepsKeys, out.storedKey = true, s.storedKey
	}
	if c.notes != nil {
		c.note(n, a.describe())
	}
	return c.project(out, conversions, need)
}

func trimmed(columns []*vec.Column) []*vec.Column {
	for len(columns) > 0 && columns[len(columns)-1] == nil {
		columns = columns[:len(columns)-1]
	}
	return columns
}

func (s *scan) read(emit consumer) error {
	s.emit = emit
	s.capacity = firstBlockRows
	s.failure = nil
	s.clear()
	var shard int
	var prefix []byte
	if s.index != nil {
		shard, prefix = view.IndexPrefix(s.run.snap.Shards())
	}
	spans, err := s.compute(prefix)
	if err != nil {
		return err
	}
	whole := len(s.equal)+len(s.bounds) == 0
	switch {
	case s.within != nil:
		err = s.readRows(1, s.selected, s.add)
	case s.inSlots && (s.isPoint() || s.index != nil):
		err = s.readSlots(shard, spans)
	case s.isPoint():
		err = s.readPoints(spans)
	case s.index != nil:
		err = s.readIndex(shard, spans)
	case whole && !s.keyOrder && !s.inSlots && s.table.Stream == nil:
		err = s.readAll()
	default:
		err = s.readSpans(spans)
	}
	if err != nil {
		return err
	}
	return s.flush()
}

// readSlots reads whole keys, or spans of an index in a shard, from the slots of a cluster.
func (s *scan) readSlots(shard int, spans []query.Span) error {
	r := s.run
	if s.index == nil {
		read := query.SlotReadOf(s.table.Schema.Name, spans)
		read.Access = pebblestate.Points
		return s.readRows(len(spans), query.ReadSlots(r.ctx, r.snap, read), s.add)
	}
	read := query.SlotReadOf(s.index.State, spans)
	read.Shard = shard
	if s.reversed {
		read.Access = pebblestate.Backward
	}
	return s.readRows(len(spans), query.ReadSlots(r.ctx, r.snap, read), s.addIndexed)
}

func (s *scan) readPoints(spans []query.Span) error {
	r := s.run
	for len(spans) > 0 {
		if err := r.progress(s.seekWork()); err != nil {
			return err
		}
		key := spans[0].From
		val, found, err := r.snap.Get(r.ctx, s.table.Schema.Name, key)
		full := found && !s.add(key, val)
		if s.lacks == 0 {
			spans = spans[1:]
		}
		if full {
			err = s.flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) readAll() (err error) {
	var position []byte
	for {
		position, err = pebblestate.ReadStored(s.run.snap, s.table.Schema.Name, position, s.add)
		if err != nil || position == nil {
			return err
		}
		if s.lacks > 0 {
			position = position[:len(position)-1] // that of the same row
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
}

// paced returns the table in the snapshot of the run.
func (s *scan) paced() *query.Table {
	r := s.run
	t := s.table.At(r.snap)
	t.Pace = func() { _ = r.progress(1) } // a later call reports the error again
	return &t
}

// selected iterates over the rows of s.within.
func (s *scan) selected(yield func(pebblestate.Row, error) bool) {
	for row, err := range s.within.Candidates(s.run.ctx, s.paced(), nil) {
		if err == nil && !s.within.Has(row.Key) {
			if err = s.run.progress(1); err == nil {
				continue
			}
		}
		if !yield(row, err) || err != nil {
			return
		}
	}
}

func (s *scan) readSpans(spans []query.Span) error {
	r := s.run
	t := s.paced()
	if t.BatchesSpans() {
		return s.readRows(len(spans), t.ScanSpans(r.ctx, spans), s.add)
	}
	for _, span := range spans {
		if err := s.readRows(1, t.Scan(r.ctx, span, nil), s.add); err != nil {
			return err
		}
	}
	return nil
}

// readRows adds the rows of a number of spans.
func (s *scan) readRows(spans int, all iter.Seq2[pebblestate.Row, error], add func(key, val []byte) bool) error {
	if err := s.run.progress(s.requestWork() + spans*s.seekWork()); err != nil {
		return err
	}
	for row, err := range all {
		for again := true; again && err == nil && !add(row.Key, row.Value); {
			again = s.lacks > 0
			err = s.flush()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) readIndex(shard int, spans []query.Span) error {
	r := s.run
	for len(spans) > 0 {
		cursor := r.snap.Cursor(s.index.State) // it is closed before the rows go on, which may take long
		done, err := s.fill(cursor, shard, spans[:min(len(spans), maxBlockRows)])
		if err := cmp.Or(err, cursor.Close(), r.progress(done*localSeek)); err != nil {
			return err
		}
		if err := s.flush(); err != nil {
			return err
		}
		spans = spans[done:]
	}
	return nil
}

// fill reads spans of an index until the block is full. It returns how many it has finished, and leaves the next one
// with the keys that remain.
func (s *scan) fill(cursor *pebblestate.Cursor, shard int, spans []query.Span) (done int, err error) {
	var position []byte
	for ; done < len(spans); done++ {
		for span := &spans[done]; ; {
			var key, val []byte
			if s.reversed {
				key, val, err = cursor.SeekBefore(shard, span.To)
			} else {
				key, val, err = cursor.Seek(shard, span.From)
			}
			if err != nil {
				return done, err
			}
			if key == nil || bytes.Compare(key, span.From) < 0 || bytes.Compare(key, span.To) >= 0 {
				break
			}
			hasRoom := s.addIndexed(key, val)
			if s.lacks > 0 {
				return done, nil
			}
			position = append(position[:0], key...)
			if s.reversed {
				span.To = position
			} else {
				position = append(position, 0)
				span.From = position
			}
			if !hasRoom {
				return done, nil
			}
		}
	}
	return done, nil
}

func (s *scan) addIndexed(key, val []byte) bool {
	rowKey, rowValue, ok := view.IndexedRow(key, val)
	if !ok {
		s.failure = s.damaged(fmt.Errorf("a row of index %s is malformed", s.index.Name))
		return false
	}
	return s.add(rowKey, rowValue)
}

// add copies a stored row to the block. It returns false if the block must be flushed before the next call.
//
// It must not wait, because the store holds the row meanwhile. If there is no memory for a large row, it sets s.lacks, and
// the caller must pass that row again after the flush.
func (s *scan) add(key, val []byte) bool {
	needsKey := len(s.keyColumns) > 0 || s.keepsKeys || len(s.texts) > 0
	needsValue := len(s.valueColumns) > 0 || len(s.texts) > 0
	size := len(key) + len(val)
	if needsKey && len(key) > smallBuffer || needsValue && len(val) > smallBuffer {
		const copies = 2 // in the block and in the store
		if needed := s.stored + copies*size; !s.memory.tryPin(needed) {
			s.lacks = needed
			return false
		}
	}
	s.stored += size
	if needsKey {
		s.keyData = append(s.keyData, key...)
		s.keyEnds = append(s.keyEnds, len(s.keyData))
	}
	switch schema := &s.table.Schema; {
	case !needsValue:
	case schema.Kind == "rows":
		s.valueData = append(s.valueData, val...)
	default:
		s.decoded, s.failure = query.Decode(s.decoded[:0], *schema, key, val)
		if s.failure != nil {
			return false
		}
		for _, v := range s.decoded[len(schema.Key):] {
			s.valueData = value.AppendBinary(s.valueData, v)
		}
	}
	s.valueEnds = append(s.valueEnds, len(s.valueData))
	return len(s.valueEnds) < s.capacity && max(s.stored, len(s.valueData)) < s.run.blockBytes
}

func (s *scan) clear() {
	s.stored, s.lacks = 0, 0
	s.keyData = s.keyData[:0]
	s.keyEnds = s.keyEnds[:0]
	s.valueData = s.valueData[:0]
	s.valueEnds = s.valueEnds[:0]
}

func (s *scan) flush() error {
	if err := s.memory.pin(s.lacks, "a stored row"); err != nil {
		return err
	}
	s.lacks = 0
	if s.failure != nil || len(s.valueEnds) == 0 {
		return s.failure
	}
	s.n, s.capacity = len(s.valueEnds), min(4*s.capacity, s.run.blockRows)
	s.keys, s.values = cut(s.keys[:0], s.keyData, s.keyEnds), cut(s.values[:0], s.valueData, s.valueEnds)
	if s.keepsKeys {
		s.wholeKeys = append(s.wholeKeys[:0], s.keys...)
	}
	work := s.n + s.stored/bytesPerWork
	s.run.read += int64(s.n)
	s.rowsRead += int64(s.n)
	size := blockSize(s.n, len(s.columns), len(s.keyData)+len(s.valueData))
	s.clear()
	if err := s.fillScaledTexts(); err != nil {
		return err
	}
	for i, c := range s.keyColumns {
		if err := s.decode(c, i, s.keys, (*vec.Column).DecodeKeys, value.ViewKey); err != nil {
			return err
		}
	}
	for i, c := range s.valueColumns {
		if err := s.decode(c, len(s.table.Schema.Key)+i, s.values, (*vec.Column).Decode, value.ViewBinary); err != nil {
			return err
		}
	}
	if err := s.memory.pin(size+elementBytes(s.keyColumns)+elementBytes(s.valueColumns), aBlock); err != nil {
		return err
	}
	if err := s.run.progress(work); err != nil {
		return err
	}
	return s.emit(allRows[:s.n])
}

func (s *scan) storedKey(i int32) []byte { return s.wholeKeys[i] }

// decode moves the first value of each row to a column, or skips it if c is nil. position is that among query.Columns.
func (s *scan) decode(
	c *vec.Column, position int, rows [][]byte,
	all func(*vec.Column, vec.Type, [][]byte) (int, error), one func([]byte) (value.Value, []byte, error),
) (err error) {
	for i := 0; c == nil && i < len(rows); i++ {
		if _, rows[i], err = one(rows[i]); err != nil && !query.IsUnfit(s.table.Schema, err) {
			return s.damaged(err)
		}
	}
	if c == nil {
		return nil
	}
	switch _, err = all(c, c.Type, rows); {
	case err == nil:
		return nil
	case query.IsUnfit(s.table.Schema, err):
		return query.Unfit(s.table.Schema, position, err)
	case errors.Is(err, value.ErrCorrupt), value.IsUnfit(err):
		return s.damaged(err)
	}
	return Invalid(pgerror.Errorf(pgerror.NumericValueOutOfRange,
		"column %s of %s holds a value that is out of range for %s",
		query.Columns(s.table.Schema)[position].Name, s.table.Schema.Name, sqltype.OfColumn(c.Type)),
		"read that column without SQL")
}

func (s *scan) damaged(err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "query",
		phrase.Errorf("%s: %w", phrase.State(s.table.Schema.Name), err), remedy.Restore)
}

// supplied returns the operator of a table whose rows the caller supplies.
func (c *compiler) supplied(n *node, t *Table, need []id) *rows {
	f, columns := newFrame(n, need)
	var positions []int
	for _, needed := range need {
		name := n.Column(needed).Name
		positions = append(positions, slices.IndexFunc(t.columns, func(c sqlquery.Column) bool { return c.Name == name }))
	}
	r, memory := c.run, c.account()
	return &rows{frame: f, run: func(emit consumer) error {
		all, err := t.supplied(r.ctx, r.snap)
		if err != nil {
			return err
		}
		if err := memory.pin(blockSize(len(all), len(t.columns)+len(columns), 0), "the rows of the catalog"); err != nil {
			return err
		}
		for block := range slices.Chunk(all, r.blockRows) {
			f.n, r.read = len(block), r.read+int64(len(block))
			for k, column := range columns {
				column.Reset(column.Type, f.n)
				for i, row := range block {
					if err := column.SetValue(i, row[positions[k]]); err != nil {
						return fmt.Errorf("column %s of %s: %w", t.columns[positions[k]].Name, n.Name, err)
					}
				}
			}
			if err := r.progress(f.n); err != nil {
				return err
			}
			if err := emit(allRows[:f.n]); err != nil {
				return err
			}
		}
		return nil
	}}
}
