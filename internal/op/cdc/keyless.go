package cdc

import (
	"crypto/sha256"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A table without a key can have a row several times. Its state has each copy under the row's ID and the copy's number,
// so to all readers it is an ordinary plan.Table. Two exchanges come before that one:
//
//   - The log has a single key, and gets the positions of the events. Unlike a keyed table, this one would change if it
//     applied an event twice, so the log follows each database table exactly and marks the events to ignore. It refuses
//     events that may be out of order, so the rest apply as they arrive.
//   - The counter has a key for each ID. It keeps a tally of the row's copies, and adds or removes them.

// AppendRowID appends the first key column of a table without a key, for an encoded row.
func AppendRowID(dst, row []byte) []byte {
	sum := sha256.Sum256(row)
	return value.AppendKeyBytes(dst, sum[:16])
}

// keylessLayout is what the exchanges of a table without a key share.
type keylessLayout struct {
	layout  // only its name and the schemas Log and Positions are set; Positions has no rows
	tallies state.Schema
}

func newKeylessLayout(table state.Schema) *keylessLayout {
	l := &keylessLayout{layout: layout{name: table.Name}}
	l.Log = Schemas(table).Log
	l.Positions = state.Schema{Name: plan.RolePositions.Of(table.Name), Kind: "opaque", Key: table.Key[:1]}
	// An ID depends on all columns, so the tallies are valid only for exactly these.
	ids := state.Column{Name: fmt.Sprint("digest of ", table.Values), Type: table.Key[0].Type}
	l.tallies = state.Schema{Name: plan.RoleCopies.Of(table.Name), Kind: "opaque", Key: []state.Column{ids}}
	return l
}

// KeylessSchemas lists the schemas of the states that InstallKeyless adds to a table.
func KeylessSchemas(table state.Schema) []state.Schema {
	l := newKeylessLayout(table)
	return []state.Schema{l.Positions, l.Log, l.tallies}
}

// InstallKeyless is Install for a table without a key, which takes the events of a ColumnSender without Keys. It returns
// plan.KeylessExchanges exchanges.
func InstallKeyless(e *plan.Exchange, last int) []*plan.Exchange {
	l := newKeylessLayout(e.Rows().Schema)
	log := plan.NewExchange(plan.RoleLog.Of(e.Name), nil)
	log.Next = func() plan.StageTask { return &forwarder{slot: last - 1} }
	log.Kind = &plan.Process{
		State:       &plan.State{Schema: l.Log},
		NewOperator: func() plan.Operator { return &keylessLog{name: l.name} },
	}

	counts := plan.NewExchange(plan.RoleCopies.Of(e.Name), nil)
	counts.Next = func() plan.StageTask { return &forwarder{slot: last} }
	counts.Kind = &plan.Process{
		State: &plan.State{Schema: l.Positions}, Output: &plan.State{Schema: l.tallies},
		NewOperator: func() plan.Operator { return &counter{name: l.name} },
	}
	log.Helper, counts.Helper = true, true
	return []*plan.Exchange{log, counts, e}
}

// forwarder is the stage after the log and after the counter. It delivers the deltas that they emit, each after its
// key, to the next exchange. A delta with the empty key goes to every shard.
type forwarder struct {
	slot int
	out  *plan.Deltas
}

// Begin implements plan.StageTask.
func (s *forwarder) Begin(tc *plan.TaskContext) error {
	s.out = tc.Out[s.slot]
	return nil
}

// Row implements plan.StageTask.
func (s *forwarder) Row(_, message []byte) error {
	r := enc.NewReader(message)
	key, delta := r.Bytes(), r.Rest()
	if len(key) > 0 {
		return s.out.Add(key, delta)
	}
	for shard := range s.out.Shards() {
		if err := s.out.AddAt(shard, nil, delta); err != nil {
			return err
		}
	}
	return nil
}

// End implements plan.StageTask.
func (*forwarder) End() error { return nil }
