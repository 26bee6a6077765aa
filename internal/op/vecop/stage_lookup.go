package vecop

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/lookup"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// lookupStage adds the fields of a state's row to each row that a sender ships.
type lookupStage struct {
	*shuffleStage
	lookup *rel.StateLookup
	width  int   // of the state's rows
	wanted []int // for each carried field of side 1, its index in those rows
	latest bool  // the state holds rows, not the cells of aggregates

	state   state.Reader
	found   lookup.Cache[int] // where the fields of a key start in cached; -1 if the state has no such row
	cached  []value.Value
	strings fieldMemory // of cached
	decoded []value.Value
	bytes   int // the size of the cached keys and rows
	// unfitAt has the values that cached has as nulls because they are unfit, by their index there.
	unfitAt map[int]*value.UnfitError

	batch  *batch.Batch // the latest
	probes int          // of checkMiss in that batch
}

func (c compiler) newLookupStage(x *stages.Operator, l *rel.StateLookup) *lookupStage {
	row := l.Row()
	s := &lookupStage{shuffleStage: c.newShuffleStage(x), lookup: l, width: len(row)}
	_, s.latest = l.In.(*rel.Latest)
	for _, i := range s.carried[1] {
		s.wanted = append(s.wanted, types.Index(row, l.Fields[i].OnSide))
	}
	return s
}

// Begin implements plan.StageTask.
func (s *lookupStage) Begin(tc *plan.TaskContext) error {
	s.state = tc.State(s.lookup.In.Base().State.Name)
	s.forget()
	if s.batch != tc.Batch {
		s.batch, s.probes = tc.Batch, 0
	}
	return s.stage.Begin(tc)
}

// End implements plan.StageTask.
func (s *lookupStage) End() error {
	s.state = nil // it refers to all that the batches in flight have written to the state
	return s.stage.End()
}

// maxCachedBytes bounds what a task remembers of the rows that it has looked up.
const maxCachedBytes = 4 << 20

func (s *lookupStage) forget() {
	s.found.Reset()
	clear(s.cached)
	clear(s.unfitAt)
	s.cached = s.cached[:0]
	s.bytes = 0
}

// Expect implements plan.LookupTask.
func (s *lookupStage) Expect(keys [][]byte) { s.found.Expect(keys, s.state) }

// Row implements plan.StageTask.
func (s *lookupStage) Row(key, deltas []byte) error {
	if s.bytes > min(maxCachedBytes, s.t.tc.Space.Piece()) {
		if err := s.flush(); err != nil { // the block keeps the rows in memory
			return err
		}
		s.forget()
	}
	found, start, err := s.fields(key)
	if err != nil {
		return s.malformed(key, err)
	}
	if start < 0 && !s.lookup.Outer[0] {
		return nil
	}
	for len(deltas) > 0 {
		var row []byte
		if _, row, deltas, err = nextDelta(deltas); err != nil {
			return s.malformed(key, err)
		}
		at, err := s.readForwarded(row)
		if err != nil {
			return s.malformed(key, err)
		}
		for k, v := range found {
			s.row[s.carried[1][k]] = v
		}
		if len(s.unfitAt) > 0 {
			s.noteUnfitFields(start, len(found))
		}
		if err := s.emit(key, at); err != nil {
			return err
		}
	}
	return nil
}

// noteUnfitFields notes the unfit values among the n cached fields that the next row of the block gets.
func (s *lookupStage) noteUnfitFields(start, n int) {
	for k := range n {
		if unfit := s.unfitAt[start+k]; unfit != nil {
			s.noteUnfit(&s.columns[s.carried[1][k]], vec.UnfitRows{{Row: int32(len(s.records)), Err: unfit}})
		}
	}
}

// fields returns the wanted fields of the state's row for a key, and their index in cached. That is -1 if there is no
// such row.
func (s *lookupStage) fields(key []byte) (_ []value.Value, start int, err error) {
	e := s.found.Entry(key)
	if !e.IsLoaded {
		if e.Value, err = s.load(key); err != nil {
			return nil, -1, err
		}
		e.IsLoaded = true
	}
	if e.Value < 0 {
		return nil, -1, nil
	}
	return s.cached[e.Value:][:len(s.wanted)], e.Value, nil
}

// load reads the row of a key, and returns where its fields start in cached, or -1.
func (s *lookupStage) load(key []byte) (start int, _ error) {
	s.count(groupOverhead + len(key))
	if s.lookup.NullKeys.MatchesNothing(key) {
		return -1, nil
	}
	// The state is local, so there is no wait to cancel.
	b, found, err := s.state.Get(context.Background(), key)
	s.count(len(b) + value.Size*len(s.wanted))
	if err == nil && found && len(s.wanted) > 0 {
		err = s.decode(s.strings.copy(key), s.strings.copy(b))
	}
	switch {
	case err != nil:
		return -1, err
	case !found:
		if x := s.exchange; x.Guard != nil && x.In.KeepsFailures() {
			s.t.countSent(plan.MissesOf(x.Slot), 1)
		}
		s.checkMiss(key)
		return -1, nil
	}
	start = len(s.cached)
	for _, i := range s.wanted {
		s.cached = append(s.cached, s.decoded[i])
	}
	return start, nil
}

// count accounts for bytes that the task keeps until it forgets its keys.
func (s *lookupStage) count(bytes int) {
	s.bytes += bytes
	s.t.tc.Built += bytes
}

// decode decodes a row of the state. Its values refer to key and b.
func (s *lookupStage) decode(key, b []byte) (err error) {
	if s.decoded, err = viewKey(s.decoded[:0], key); err != nil {
		return err
	}
	if s.latest {
		err = s.decodeValues(b)
	} else {
		s.decoded, err = aggcell.Results(s.decoded, b)
	}
	if err == nil && len(s.decoded) != s.width {
		err = fmt.Errorf("%d columns in a row of %d", len(s.decoded), s.width)
	}
	return err
}

// decodeValues appends the values of a table's row, which load caches next. An unfit value becomes null.
func (s *lookupStage) decodeValues(b []byte) error {
	for len(b) > 0 {
		v, rest, err := value.ViewBinary(b)
		if err != nil {
			unfit, is := errors.AsType[*value.UnfitError](err)
			if !is {
				return err
			}
			s.cacheUnfit(len(s.decoded), unfit)
		}
		s.decoded = append(s.decoded, v)
		b = rest
	}
	return nil
}

func (s *lookupStage) cacheUnfit(column int, unfit *value.UnfitError) {
	if s.unfitAt == nil {
		s.unfitAt = map[int]*value.UnfitError{}
	}
	for k, wanted := range s.wanted {
		if wanted == column {
			s.unfitAt[len(s.cached)+k] = unfit
		}
	}
}
