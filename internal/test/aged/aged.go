// Package aged makes the store of a test look like one of an earlier release.
package aged

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Members are the members of a stored definition, by their names in JSON.
type Members map[string]any

// Edit is a value in Members that computes the member from its stored text.
type Edit func(stored []byte) any

// Store ends the ledger of a closed store with an entry of an earlier semantics version, so that its next start applies the
// steps of package upgrade. It also sets some members of the stored definition, and deletes those that are nil.
func Store(t *testing.T, dir, pipeline string, version txstate.Semantics, edits Members) {
	t.Helper()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: dir, Pipeline: pipeline})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(age(t, db, version, edits), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func age(t *testing.T, db *pebblestate.DB, version txstate.Semantics, edits Members) error {
	ctx := t.Context()
	stored, _, err := db.Plan(ctx)
	if err != nil {
		return err
	}
	if stored.Definition, err = edited(stored.Definition, edits); err != nil {
		return err
	}
	head, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	attempt := batch.Attempt{Epoch: head.Epoch + 1, N: 1}
	if err := db.Store().Claim(ctx, attempt.Epoch); err != nil {
		return err
	}
	entry := txstate.Entry{Txid: head.Txid + 1, Attempt: attempt, Time: head.Time, Reset: true, Plan: stored.Sum, Semantics: version}
	for last, err := range db.Store().Entries(ctx, head.Txid, head.Txid) {
		if err != nil {
			return err
		}
		entry.Watermarks = last.Watermarks
	}
	return db.Migrate(ctx, pebblestate.Migration{Entry: entry, Plan: stored, Fill: func(pebblestate.PutWrite) error { return nil }})
}

func edited(definition []byte, edits Members) (_ []byte, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(definition, &members); err != nil {
		return nil, err
	}
	delete(members, "upgraded")
	for name, member := range edits {
		if edit, ok := member.(Edit); ok {
			member = edit(members[name])
		}
		if member == nil {
			delete(members, name)
		} else if members[name], err = json.Marshal(member); err != nil {
			return nil, err
		}
	}
	return json.Marshal(members)
}

// Corrections lists the steps of package upgrade that the ledger of a closed store names, once for each migration.
func Corrections(t *testing.T, dir, pipeline string) (steps []string) {
	t.Helper()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: dir, Pipeline: pipeline})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close() //nolint:errcheck // it only reads
	first, last := db.Ledger()
	for e, err := range db.Store().Entries(t.Context(), first, last) {
		if err != nil {
			t.Fatal(err)
		}
		var own []string
		for _, s := range plandiff.DecodeSteps(e.Migrated) {
			if s.Action == plandiff.ActionCorrect && !slices.Contains(own, s.Correction) {
				own = append(own, s.Correction)
			}
		}
		steps = append(steps, own...)
	}
	return steps
}
