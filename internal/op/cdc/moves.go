package cdc

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// This file holds the stored form of the mover's state.

// moverValue is the value of the mover's only key.
type moverValue struct {
	horizon
	head, tail int64 // the expiry queue has the elements with head <= n < tail
}

func (v *moverValue) append(b []byte) []byte {
	return enc.AppendVarint(enc.AppendVarint(v.horizon.append(b), v.head), v.tail)
}

func readMoverValue(b []byte) (moverValue, error) {
	if b == nil {
		return moverValue{}, nil
	}
	r := enc.NewReader(b)
	v := moverValue{readHorizon(r), r.Varint(), r.Varint()}
	return v, r.Done()
}

// moveID identifies the key change that an event is half of. Two servers can use the same LSN, so the ID is the LSN
// with the server mixed into its upper bits. It stands for the LSN in all of the mover's state.
func (e *Event) moveID() int64 { return e.Position.LSN ^ e.Position.Log<<30 }

// waiterIDs returns the IDs under which an insert may wait for the delete e. See mover.idOf.
func (e *Event) waiterIDs() []int64 { return slices.Compact([]int64{e.moveID(), e.Position.LSN}) }

// The kinds of nodes.
const (
	nodeMoved    = iota // by LSN: a half with the row that a delete has removed, which is nil if it is unknown
	nodeWaiter          // by LSN: a half with the row key that waits for this row
	nodeExpiring        // by number: an element of the expiry queue
)

type nodeID struct{ kind, n int64 }

func (id nodeID) key() []byte { return value.AppendKeyInt(value.AppendKeyInt(onlyKey, id.kind), id.n) }

// readNode reads a row of the mover's state.
type readNode func(key []byte) (row []byte, ok bool, err error)

// half is the half of a key change that has arrived first.
type half struct {
	expires int64
	content []byte
	frees   []int64 // of a waiter: the LSNs of the key changes whose deletes wait after it
}

func (h *half) append(b []byte) []byte {
	return enc.AppendList(enc.AppendNullable(enc.AppendVarint(b, h.expires), h.content), h.frees, enc.AppendVarint)
}

// loadHalf reads a stored half of a key change. It returns nil if there is none.
func loadHalf(read readNode, id nodeID) (*half, error) {
	b, ok, err := read(id.key())
	if !ok {
		return nil, err
	}
	return readHalf(b)
}

func readHalf(b []byte) (*half, error) {
	r := enc.NewReader(b)
	h := &half{r.Varint(), r.Nullable(), enc.ReadList(r, (*enc.Reader).Varint)}
	return h, r.Done()
}

// freedBy returns half.frees for the events that wait at a key.
func freedBy(waiting []Event) (lsns []int64) {
	for i := range waiting {
		if e := &waiting[i]; e.Op == debezium.OpDelete && e.moves() {
			lsns = append(lsns, e.waiterIDs()...)
		}
	}
	return lsns
}

// expiring lists key changes whose halves expire at one time, unless they have been completed or replaced since.
type expiring struct {
	at   int64
	lsns []int64
}

func (q *expiring) append(b []byte) []byte {
	return enc.AppendList(enc.AppendVarint(b, q.at), q.lsns, enc.AppendVarint)
}

func loadExpiring(read readNode, n int64) (expiring, error) {
	b, ok, err := read(nodeID{nodeExpiring, n}.key())
	switch {
	case err != nil:
		return expiring{}, err
	case !ok:
		return expiring{}, fmt.Errorf("element %d of the queue of key changes is missing", n)
	}
	r := enc.NewReader(b)
	q := expiring{r.Varint(), enc.ReadList(r, (*enc.Reader).Varint)}
	return q, r.Done()
}
