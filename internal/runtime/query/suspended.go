package query

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// While a table is suspended, the states that depend on it mix its old rows with newer ones of other tables. Readers
// must never see that mixture. A reader that calls Rewind gets the last txid before the suspension instead, and any
// other reader gets an error.

// Rewound is the result of Answers.Rewind.
type Rewound struct {
	// Snapshot is valid for as long as the one that was rewound.
	Snapshot *pebblestate.Snapshot
	// Resyncing says that a table is suspended until a resync or an import ends.
	Resyncing bool
	// Cause describes the suspension, if Resyncing is set.
	Cause string
	// Notices are for the reader. There are none if the snapshot is the same.
	Notices []string
}

// Rewind returns the latest snapshot in which none of the tables that the given states depend on is suspended. If that
// snapshot is not retained, as for a fault that the user must fix, it returns snap, and reading the states then fails.
func (a *Answers) Rewind(snap *pebblestate.Snapshot, states ...string) Rewound {
	r := Rewound{Snapshot: snap}
	for {
		table, s, _ := a.suspension(r.Snapshot, states) // the read reports an error
		if s == nil {
			return r
		}
		reason := "is being copied again"
		if s.Faulty() {
			reason = "has changed in the database"
		}
		cause := fmt.Sprintf("table %s %s: %s", table, reason, s.Cause)
		earlier := r.Snapshot.Retained(table, states...)
		if earlier == nil {
			return Rewound{Snapshot: snap, Resyncing: r.Resyncing || !s.Faulty(), Cause: cause}
		}
		notice := fmt.Sprintf("the rows are those of txid %d, because %s", earlier.Txid(), cause)
		r = Rewound{Snapshot: earlier, Resyncing: true, Cause: cause, Notices: []string{notice}}
	}
}

// RewindTables is Rewind for a statement that reads several tables.
func RewindTables(snap *pebblestate.Snapshot, tables ...*Table) Rewound {
	if len(tables) == 0 {
		return Rewound{Snapshot: snap}
	}
	var states []string
	for _, t := range tables {
		states = append(states, t.states()...)
	}
	return tables[0].answers.Rewind(snap, states...)
}

// rewound returns a copy of t that reads the snapshot that Rewind chooses for this table alone.
func (t *Table) rewound() *Table {
	r := RewindTables(t.snap, t)
	moved := t.At(r.Snapshot)
	moved.notices = r.Notices
	return &moved
}

// suspension returns a suspended table that any of the given states needs, preferring one that has a fault.
func (a *Answers) suspension(snap *pebblestate.Snapshot, states []string) (table string, found *receiver.Suspension, _ error) {
	var needed []int
	for _, state := range states {
		needed = append(needed, a.feedersOf(state)...)
	}
	slices.Sort(needed)
	for _, i := range slices.Compact(needed) {
		source := a.replicas[i]
		if source.currentAt.Load() == uint64(snap.Txid()) {
			continue
		}
		switch s, err := replica.SuspensionOf(context.Background(), snap.Get, source.Received); { // the read is local
		case err != nil:
			return "", nil, err
		case s == nil:
			source.currentAt.Store(uint64(snap.Txid()))
		case found == nil || s.Faulty() && !found.Faulty():
			table, found = source.State, s
		}
	}
	return table, found, nil
}

// checkSuspended fails if any of the given states needs a table that is suspended. The code is batch.CodeSuspended for
// a fault, and otherwise batch.CodeLoading.
func (a *Answers) checkSuspended(snap *pebblestate.Snapshot, states []string) error {
	table, s, err := a.suspension(snap, states)
	switch {
	case s == nil:
		return err
	case s.Faulty():
		return inbox.FaultError(table, s)
	default:
		return stillLoading("table "+table, "it is being copied again: "+s.Cause)
	}
}

// MayBeSuspended reports whether a state needs a table of a database.
func (a *Answers) MayBeSuspended(state string) bool {
	return len(a.feedersOf(state)) > 0
}
