package vecop

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// stage feeds the results of an operator in one shard to a task, a block at a time. Each operator has a plan.StageTask
// that embeds it and implements Row, which appends to values and times and then calls add.
type stage struct {
	t         *task
	exchange  *stages.Operator
	columns   []rel.Column  // of each value of a row
	vectors   []*vec.Column // of each of those columns; nil if no step reads it
	showsRows bool          // as rejection.showsRow, for all rejections
	carries   bool          // see roworder.Step.Carries

	// These hold the current block.
	memory     int            // estimated by task.costs
	values     []value.Value  // row after row
	times      []int64        // event times, if the rows have them
	records    []batch.Record // the key of each row, and its number as the offset
	refs       []recordRef
	inherited  keyList           // the order keys of the rows, if the operator has carried them
	identities [][]byte          // see changes.go
	keys       []byte            // the memory of keys and identities
	unchanged  []plan.RowChanges // by row, up to the last that is a version of an updated one

	bad   []bool                            // by row: it has been rejected
	read  map[*stages.Operator]namedColumns // see readFor
	unfit unfitValues

	identity, tracked []byte
	next              *int64 // the number of the next row in this batch and shard
}

func (c compiler) newStage(x *stages.Operator) *stage {
	s := &stage{t: c.newTask(x.Next), exchange: x, columns: x.Node.Defines(), next: new(int64)}
	// Steps that a fill skips count too, because decoding a column can reject its row.
	s.vectors = make([]*vec.Column, len(s.columns))
	for step := range x.Next.All() {
		for _, id := range step.Uses().All() {
			if k := slices.IndexFunc(s.columns, func(c rel.Column) bool { return c.ID == id }); k >= 0 {
				s.vectors[k] = s.t.root.column(id)
			}
		}
	}
	if step := c.ordering.operators[x]; step != nil {
		s.carries = step.Carries
	}
	s.t.feeder = s
	return s
}

// Begin implements plan.StageTask.
func (s *stage) Begin(tc *plan.TaskContext) error {
	tc.Partition = batch.Partition{Source: s.exchange.Name, Number: int32(tc.Shard)}
	*s.next = 0
	s.clear()
	return s.t.Begin(tc)
}

// End implements plan.StageTask.
func (s *stage) End() error {
	if err := s.flush(); err != nil {
		return err
	}
	return s.t.End()
}

func (s *stage) clear() {
	s.memory = 0
	clear(s.values)
	clear(s.unfit)
	s.unchanged = s.unchanged[:0]
	s.identities = s.identities[:0]
	s.values = s.values[:0]
	s.times = s.times[:0]
	s.records = s.records[:0]
	s.refs = s.refs[:0]
	s.inherited.truncate(0)
	s.keys = s.keys[:0]
}

// keep returns a copy of b that lasts as long as the block.
func (s *stage) keep(b []byte) []byte {
	s.keys = append(s.keys, b...)
	return slices.Clip(s.keys[len(s.keys)-len(b):])
}

// add completes the row whose values have been appended.
func (s *stage) add(key []byte, ref recordRef, identity []byte) error {
	s.identities = append(s.identities, s.keep(identity))
	s.records = append(s.records, batch.Record{Offset: *s.next, Key: s.keep(key)})
	s.refs = append(s.refs, ref)
	*s.next++
	s.memory += s.t.costs.OfRow(s.values[len(s.values)-len(s.columns):])
	if len(s.records) == s.t.blockRows || s.memory >= maxBlockMemory {
		return s.flush()
	}
	return nil
}

// flush moves the block into columns and runs it.
func (s *stage) flush() error {
	t, n := s.t, len(s.records)
	if n == 0 {
		return nil
	}
	t.startBlock(s.records)
	s.bad = vec.Extend(s.bad[:0], n)
	for k, c := range s.vectors {
		if c != nil {
			s.fill(c, &s.columns[k], s.values[k:], n)
		}
	}
	t.blame(0, t.stage.Steps)
	s.fillTimes(n)
	t.sel = t.sel[:0]
	for i := range n {
		if !s.bad[i] {
			t.sel = append(t.sel, int32(i))
		}
	}
	t.run(t.sel)
	if err := t.flushRejected(); err != nil {
		return err
	}
	s.clear()
	return nil
}

func (s *stage) fillTimes(n int) {
	if c := s.t.times; c != nil {
		c.Reset(types.Time.Type, n)
		copy(c.Int, s.times)
	}
}

// fill makes c the n values that start at values[0] and are one row apart.
func (s *stage) fill(c *vec.Column, d *rel.Column, values []value.Value, n int) {
	c.Reset(d.Type.Type, n)
	kind, width := c.Type.Kind, len(s.columns)
	for i := range n {
		switch v := &values[i*width]; {
		case kind == vec.Int && v.Kind() == value.Int:
			c.Int[i] = v.Int()
		case kind == vec.String && v.Kind() == value.String:
			c.Str[i] = vec.Raw(v.Str())
		case c.SetValue(i, *v) != nil: // only a sum of integers can exceed its column's type
			c.SetNull(i)
			if !s.bad[i] {
				s.bad[i] = true
				s.t.reject(int32(i), plan.RejectBad, s.exchange.Name, fmt.Sprintf("%s is %s, which is beyond int64", d.Name, *v))
			}
		}
	}
}

// malformed returns the error for a key whose rows do not decode. A *batch.Error is returned as it is.
func (s *stage) malformed(key []byte, err error) error {
	if _, ok := errors.AsType[*batch.Error](err); ok {
		return err
	}
	err = fmt.Errorf("key %s: %w", value.KeyText(key), err)
	return batch.NewError(batch.Permanent, batch.CodeInternal, s.exchange.Name, err, "")
}

// origin returns the record that a row of the block comes from, and the row's used fields as JSON. Both are nil if the
// row comes from no single record, or if s is nil.
func (s *stage) origin(row int32) (*plan.Origin, []byte) {
	if s == nil || s.refs[row].Partition == 0 {
		return nil, nil
	}
	ref := s.refs[row]
	return &plan.Origin{Partition: s.t.tc.Batch.Ranges[ref.Partition-1].Partition, Offset: ref.Offset}, s.document(row)
}

// shuffleStage is the stage after a rel.Shuffler. It decodes the rows of a sender.
type shuffleStage struct {
	*stage
	carried     [2][]int      // by side: the indices in row of the fields that are shipped
	row         []value.Value // the row being assembled
	ref         recordRef     // and its record
	rowIdentity []byte        // and its identity
	orderKey    []byte        // and its order key, if the stage inherits it
	timed       bool          // rows have an event time
	identified  bool          // forwarded rows carry their identity
	fields      fieldMemory   // of the latest rows
}

// fieldMemory holds the strings of decoded values. It is replaced when it is full, and never overwritten.
type fieldMemory []byte

// maxFieldsBytes is the usual size of a fieldMemory.
const maxFieldsBytes = 32 << 10

func (m *fieldMemory) copy(b []byte) []byte {
	if cap(*m)-len(*m) < len(b) {
		*m = make([]byte, 0, max(len(b), min(4*cap(*m), maxFieldsBytes)))
	}
	*m = append(*m, b...)
	return (*m)[len(*m)-len(b):]
}

func (c compiler) newShuffleStage(x *stages.Operator) *shuffleStage {
	s, sh := c.newStage(x), shuffleOf(x)
	return &shuffleStage{
		stage: s, carried: [2][]int{sh.Carried(0), sh.Carried(1)},
		row: make([]value.Value, len(s.columns)), timed: x.Next.Timed, identified: forwardsIdentity(x),
	}
}

// readFields decodes the carried fields of one side into the row.
func (s *shuffleStage) readFields(side int, b []byte) (err error) {
	b = s.fields.copy(b)
	for _, i := range s.carried[side] {
		if s.row[i], b, err = value.ViewBinary(b); err != nil {
			return err
		}
	}
	return nil
}

// readForwarded starts a row from one that is forwarded, and returns its event time if it has one.
func (s *shuffleStage) readForwarded(b []byte) (at int64, err error) {
	if b, err = s.ref.Read(b); err == nil {
		err = s.splitBlock(s.ref.NeverLate)
	}
	if err == nil && s.timed {
		at, b, err = readVarint(b)
	}
	if err == nil && s.carries {
		r := enc.NewReader(b)
		s.orderKey = r.Bytes()
		b, err = r.Rest(), r.Err()
	}
	if err == nil && s.identified {
		r := enc.NewReader(b)
		s.rowIdentity = r.Bytes()
		b, err = r.Rest(), r.Err()
	}
	if err != nil {
		return 0, err
	}
	clear(s.row)
	return at, s.readFields(0, b)
}

// emit adds the assembled row to the block.
func (s *shuffleStage) emit(key []byte, at int64) error {
	s.values = append(s.values, s.row...)
	if s.timed {
		s.times = append(s.times, at)
	}
	if s.carries {
		s.inherited.add(s.orderKey)
	}
	return s.add(key, s.ref, s.rowIdentity)
}
