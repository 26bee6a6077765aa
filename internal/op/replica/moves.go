package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// An update that changes a row's key does not send the row's unchanged large values. They are under the old key, and
// so in another shard: in the stored row, or in an earlier delta of the same batch. The source's task requests them
// from the fetch, which sees both, and supplies them to the new key.
//
// A row can move several times in a batch. The task follows that, so that each request goes to a key that has the value
// itself.

// origin says which key has a value, before which turn. The zero origin is none.
type origin struct {
	key  string
	turn uint64
}

// moves holds the origins of the values that the rows of a batch await, by the rows' current keys and then by column.
type moves struct {
	origins map[string][]origin
	account spill.Account
	bytes   int
}

var movedRows = spill.Content{
	Op: "process", What: "the keys of the rows with large values whose primary key one transaction changes",
	Remedy: phrase.Plain("set REPLICA IDENTITY FULL on the table and resync it"),
}

func (m *moves) reset(space *spill.Space) { *m = moves{account: space.Account()} }

// forget notes that a key no longer awaits anything.
func (m *moves) forget(key []byte) {
	if len(m.origins) > 0 {
		delete(m.origins, string(key))
	}
}

// given notes that a key has got its own value for a column.
func (m *moves) given(key []byte, column int) {
	if of := m.origins[string(key)]; of != nil {
		of[column] = origin{}
	}
}

// move notes that a row takes its unchanged columns from one key to another, and returns their origins by column.
func (m *moves) move(from, to []byte, turn uint64, unchanged []bool) ([]origin, error) {
	const perKey, perColumn = 96, 24
	own, inherited := origin{string(from), turn}, m.origins[string(from)]
	origins := make([]origin, len(unchanged))
	for i, is := range unchanged {
		if is && inherited != nil {
			origins[i] = cmp.Or(inherited[i], own)
		} else if is {
			origins[i] = own
		}
	}
	if m.origins == nil {
		m.origins = map[string][]origin{}
	}
	delete(m.origins, own.key)
	m.origins[string(to)] = origins
	m.bytes += perKey + len(from) + len(to) + perColumn*len(origins)
	return origins, m.account.Pin(m.bytes, &movedRows)
}

// fetcher is the stage after the fetch. It answers the requests for a key.
type fetcher struct {
	sender
	table   *Table
	tc      *plan.TaskContext
	changes []plan.Change
	cells   cells
	body    []byte
}

// Begin implements plan.StageTask.
func (f *fetcher) Begin(tc *plan.TaskContext) error {
	f.tc = tc
	return nil
}

// End implements plan.StageTask.
func (*fetcher) End() error { return nil }

// Row implements plan.StageTask. It takes the requests for a key, followed by the deltas that the table is about to get
// for it.
func (f *fetcher) Row(key, concatenated []byte) (err error) {
	f.changes, err = plan.ReadChanges(f.changes[:0], concatenated)
	if err != nil || readDelta(f.changes[0].Row).kind != kindRequest {
		return err
	}
	stored, _, err := f.tc.State(f.table.Name).Get(context.Background(), key)
	if err != nil {
		return err
	}
	err = f.cells.set(stored, len(f.table.Values))
	// The sort is stable, so a request stays before the removal that has the same turn.
	slices.SortStableFunc(f.changes, func(a, b plan.Change) int { return cmp.Compare(readDelta(a.Row).turn, readDelta(b.Row).turn) })
	for i := 0; i < len(f.changes) && err == nil; i++ {
		switch d := readDelta(f.changes[i].Row); d.kind {
		case kindRequest:
			err = f.supply(d)
		case kindSet, kindRemove:
			err = f.cells.set(d.body, len(f.table.Values))
		case kindPatch:
			err = f.cells.apply(d)
		case kindTruncate, kindSupply: // these go elsewhere
		}
	}
	return err
}

func (f *fetcher) supply(request delta) error {
	r := enc.NewReader(request.body)
	column := r.Uvarint()
	key := r.Bytes()
	turn := r.Uvarint()
	if err := r.Done(); err != nil {
		return err
	}
	f.body = append(enc.AppendUvarint(f.body[:0], column), f.cells.values[column]...)
	return f.send(f.tc.Out[f.table.Slot], key, delta{kindSupply, turn, f.body})
}
