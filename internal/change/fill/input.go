package fill

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"sort"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Input is a state that a step reads.
type Input struct {
	Store *pebblestate.DB
	State string
	// Convert, if set, converts each stored row to the form that the step expects.
	Convert func(row []byte) ([]byte, error)
	// Windows, unless it is nil, has the only windows to read. It allows only one round.
	Windows []Window
	// NotesClosed adds a plan.ResultClosed for each row of those Windows that have closed.
	NotesClosed bool
	// Omitted has the sorted, encoded starts of windows that are not read. It allows only one round.
	Omitted [][]byte

	// retracts makes the first round retract the rows.
	retracts bool
	// results, if set, makes the step read the results of this exchange instead of the rows of State.
	results *plan.Exchange
}

// Window is a tumbling or sliding window of a state.
type Window struct {
	Start    []byte    // encoded; empty for all rows of the state
	ClosedAt time.Time // in batch time; zero while it is open
}

// enumerates reports whether an operator computes the input's rows from its state, any number for each key.
func (in *Input) enumerates() bool { return in.results != nil && query.HasPrivateRows(in.results) }

// states names the states whose writes can change the input's rows.
func (in *Input) states() (names []string) {
	if !in.enumerates() {
		return []string{in.State}
	}
	for _, st := range in.results.Private() {
		names = append(names, st.Schema.Name)
	}
	if shared := in.results.Process().Shared; shared != "" {
		names = append(names, shared)
	}
	return names
}

// takeChange receives the old and the new row of a key. Either may be nil. The arguments are valid only during the call.
type takeChange func(key, was, is []byte) error

// follower reads some states of one store in rounds. Within a round, they are all of the same txid.
type follower struct {
	inputs []Input
	watch  *pebblestate.Watch
	pool   *spill.Pool

	was, is *pebblestate.Snapshot // the snapshots of the previous and the current round
	changed *keyLog               // the keys written between the two snapshots
	next    *keyLog               // the keys written since the current snapshot
}

// keyLog collects the keys that commits write. Its parts are numbered like follower.inputs. Each key follows its shard,
// so that a round reads the rows in the order in which they are stored.
type keyLog struct {
	space *spill.Space
	keys  *spill.Sorter
	entry []byte // a buffer
	err   error
}

// shardBytes is the size of a shard's number in a keyLog.
const shardBytes = 2

func (l *keyLog) add(input, shard int, key []byte) {
	l.entry = binary.BigEndian.AppendUint16(l.entry[:0], uint16(shard))
	l.entry = append(l.entry, key...)
	l.keys.Add(input, spill.Entry{Key: l.entry})
}

// followerMemory bounds the keys and rows that a follower sorts in memory.
const followerMemory = 4 << 20

// newFollower returns a follower of inputs that have the same store.
func newFollower(inputs ...Input) *follower {
	db := inputs[0].Store
	create := func() (spill.File, error) { return pebblestate.NewFillFile(db) }
	return &follower{inputs: inputs, watch: pebblestate.NewWatch(db), pool: spill.NewPool(spill.Limits{Budget: followerMemory}, 1, create)}
}

// begin begins a round.
func (f *follower) begin() (err error) {
	log := &keyLog{space: f.pool.NewSpace()}
	log.keys = log.space.NewSorter()
	inputsOf := map[string][]int{}
	for i, in := range f.inputs {
		for _, name := range in.states() {
			inputsOf[name] = append(inputsOf[name], i)
		}
	}
	f.was = f.is
	f.changed, f.next = f.next, log
	f.is, err = f.watch.Advance(func(set *state.WriteSet) {
		for _, i := range inputsOf[set.State] {
			if log.err == nil {
				log.err = f.note(log, i, set)
			}
		}
	})
	return err
}

// note adds the keys of a write set to a log.
func (f *follower) note(log *keyLog, input int, set *state.WriteSet) error {
	in := &f.inputs[input]
	for shard := range set.Shards {
		for writes, err := range set.Pieces(shard) {
			if err != nil {
				return err
			}
			for _, w := range writes {
				if in.results != nil && index.IsPageKey(w.Key) { // no result is computed from a paged value
					continue
				}
				if in.results != nil && state.IsIndexKey(w.Key) {
					if w.Key, err = query.OperatorKey(in.results, w.Key); err != nil {
						return err
					}
				}
				log.add(input, state.ShardOf(w.Key, len(set.Shards)), w.Key)
			}
		}
	}
	return log.space.Err()
}

// end releases what only the current round has needed.
func (f *follower) end() {
	if f.was != nil {
		f.was.Close() //nolint:errcheck // it only reads
		f.changed.space.Close()
	}
	f.was, f.changed = nil, nil
}

func (f *follower) close() {
	f.watch.Close()
	f.end()
	if f.is != nil {
		f.is.Close() //nolint:errcheck // it only reads
	}
	f.pool.Close()
}

// isFirst reports whether the current round reads all rows.
func (f *follower) isFirst() bool { return f.was == nil }

// read passes the changes that the current round has for one input to take. They are ordered so that no key has two
// rows at any point.
func (f *follower) read(ctx context.Context, input int, take takeChange) error {
	in := &f.inputs[input]
	take = omitting(in.Omitted, converting(in.Convert, take))
	switch {
	case in.Windows != nil:
		return readWindows(ctx, f.is, in, take)
	case f.isFirst() && in.enumerates():
		return query.EachResult(ctx, f.is, in.results, query.ResultKeys{ByShard: true}, func(key, row []byte) error {
			return take(key, nil, row)
		})
	case f.isFirst():
		return readAll(ctx, f.is, in.State, take)
	case in.enumerates():
		return f.readResults(ctx, input, take)
	}
	before := pebblestate.NewKeyReader(f.was, in.State)
	defer before.Close()
	after := pebblestate.NewKeyReader(f.is, in.State)
	defer after.Close()
	return f.eachChanged(ctx, input, func(key []byte) error {
		was, existed, errWas := before.Get(ctx, key)
		is, exists, errIs := after.Get(ctx, key)
		if err := cmp.Or(errWas, errIs); err != nil || existed == exists && bytes.Equal(was, is) {
			return err
		}
		return take(key, was, is)
	})
}

func omitting(starts [][]byte, take takeChange) takeChange {
	if len(starts) == 0 {
		return take
	}
	return func(key, was, is []byte) error {
		after := sort.Search(len(starts), func(i int) bool { return bytes.Compare(starts[i], key) > 0 })
		if after > 0 && bytes.HasPrefix(key, starts[after-1]) {
			return nil
		}
		return take(key, was, is)
	}
}

func converting(convert func([]byte) ([]byte, error), take takeChange) takeChange {
	if convert == nil {
		return take
	}
	return func(key, was, is []byte) (err error) {
		if was != nil {
			was, err = convert(was)
		}
		if is != nil && err == nil {
			is, err = convert(is)
		}
		if err != nil {
			return err
		}
		return take(key, was, is)
	}
}

// readAll passes each row of a state to take as an insert. It renews its iterator regularly, because an open iterator
// keeps Pebble from freeing memory.
func readAll(ctx context.Context, snap *pebblestate.Snapshot, name string, take takeChange) error {
	if pebblestate.InSlots(snap, name) {
		s, err := newScan(ctx, snap, &Input{State: name})
		if err != nil {
			return err
		}
		for part := range s.parts {
			if err := s.read(part, take); err != nil {
				return err
			}
		}
		return nil
	}
	var position []byte
	for {
		var stopped error
		rows := 0
		next, err := pebblestate.ReadStored(snap, name, position, func(key, row []byte) bool {
			if row == nil {
				row = []byte{}
			}
			stopped = take(key, nil, row)
			rows++
			return stopped == nil && rows < pieceRows
		})
		if err = cmp.Or(stopped, err, context.Cause(ctx)); err != nil || next == nil {
			return err
		}
		position = next
	}
}

// readWindows passes the rows of Input.Windows to take as inserts.
func readWindows(ctx context.Context, snap *pebblestate.Snapshot, in *Input, take takeChange) error {
	spans := make([]query.Span, len(in.Windows))
	for i, w := range in.Windows {
		spans[i] = query.Span{From: w.Start, To: enc.PrefixEnd(w.Start)}
	}
	for row, err := range query.ScanMany(ctx, snap, in.State, spans) {
		if err == nil {
			err = take(row.Key, nil, row.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// closedAt returns when the window of a key has closed, or zero. The Windows must be sorted, and have that of the key.
func (in *Input) closedAt(key []byte) time.Time {
	after := sort.Search(len(in.Windows), func(i int) bool { return bytes.Compare(in.Windows[i].Start, key) > 0 })
	return in.Windows[after-1].ClosedAt
}

// eachChanged visits each key of an input that has been written between the two snapshots.
func (f *follower) eachChanged(ctx context.Context, input int, visit func(key []byte) error) error {
	log := f.changed
	if log.err != nil {
		return log.err
	}
	err := eachSum(spill.Reduce(log.keys.Runs(), input), input, func(entry []byte, _ int) error {
		return cmp.Or(visit(entry[shardBytes:]), context.Cause(ctx))
	})
	return cmp.Or(log.space.Err(), err)
}

// eachSum merges one part of the sorted runs. It calls visit once for each distinct key, with the sum of that key's
// tags, which it reads as signed bytes.
func eachSum(runs []*spill.Run, part int, visit func(key []byte, sum int) error) error {
	c := spill.Merge(runs, part)
	for more := c.Next(); more; {
		key, sum := c.Key, 0
		for ; more && bytes.Equal(c.Key, key); more = c.Next() {
			sum += int(int8(c.Tag))
		}
		if err := visit(key, sum); err != nil {
			return err
		}
	}
	return c.Err()
}

// readResults compares the results that an operator has for its changed keys in the two snapshots. All retractions come
// first, because a row may have moved from one of the operator's keys to another.
func (f *follower) readResults(ctx context.Context, input int, take takeChange) error {
	results := f.changed.space.NewSorter()
	var entry []byte
	collect := func(snap *pebblestate.Snapshot, weight int8) error {
		keys := func(visit func(key []byte) error) error { return f.eachChanged(ctx, input, visit) }
		return query.EachResultOf(ctx, snap, f.inputs[input].results, keys, func(key, row []byte) error {
			entry = append(enc.AppendBytes(entry[:0], key), row...)
			results.Add(0, spill.Entry{Tag: byte(weight), Key: entry})
			return nil
		})
	}
	if err := cmp.Or(collect(f.was, -1), collect(f.is, 1)); err != nil {
		return err
	}
	runs := spill.Reduce(results.Runs(), 0)
	pass := func(sign int, take func(key, row []byte) error) error {
		return eachSum(runs, 0, func(entry []byte, weight int) error {
			r := enc.NewReader(entry)
			key := r.Bytes()
			for range weight * sign {
				if err := take(key, r.Rest()); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := pass(-1, func(key, row []byte) error { return take(key, row, nil) })
	if err == nil {
		err = pass(1, func(key, row []byte) error { return take(key, nil, row) })
	}
	return cmp.Or(f.changed.space.Err(), err)
}
