//go:build !record

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// remedyWithoutInput is what a start does about an outdated state whose input is gone.
type remedyWithoutInput uint8

const (
	accepted remedyWithoutInput = iota
	filledFromRows
	refused
)

// outdatedStates has stores with a state that an upgrade step finds.
var outdatedStates = []struct {
	fixture, step, state string
	withoutInput         remedyWithoutInput
	// member and suspect are arguments of markAsSuspect, for a fault that no recorded store has.
	member, suspect string
	// query, if set, computes the expected rows from another state of the same store. A new pipeline is no reference
	// for a state that lacks late rows, because which rows are late depends on where its batches end.
	query string
}{
	{fixture: "7c4376b5/operators-yaml", step: "event-ttl", state: "expiring"},
	{fixture: "7c4376b5/large-yaml", step: "event-ttl", state: "expiring_list"},
	{fixture: "7c4376b5/updating-yaml", step: "event-ttl", state: "first_check"},
	{fixture: "f7d0d45/chained", step: "retractions", state: "all", withoutInput: filledFromRows},
	{
		fixture: "f7d0d45/operators-yaml", step: "retractions", state: "sliding_updates", withoutInput: refused,
		query: `SELECT count(*) AS updates, max("rows") AS largest FROM sliding`,
	},
	{fixture: "5435f998/large-yaml", step: "large-join-keys", state: "join_in_trees"},
	{
		fixture: "7e3183f9/updating-yaml", step: "sliding-frames", state: "over_time_check",
		member: mixedFrames, suspect: "over_time_check.over",
	},
	{
		fixture: "7e3183f9/updating-yaml", step: "tombstone-order", state: "by_shop", withoutInput: refused,
		member: misorderedTables, suspect: "items",
	},
}

func TestOutdatedStatesGetTheRowsOfANewPipeline(t *testing.T) {
	t.Parallel()
	for _, c := range outdatedStates {
		t.Run(c.step+"/"+c.fixture, func(t *testing.T) {
			t.Parallel()
			table := "state " + c.state
			var want []row
			if c.query == "" {
				want = resumeAsNew(t, c.fixture).read(table)
			}
			for _, hasInput := range []bool{true, false} {
				w := unpack(t, c.fixture)
				if c.member != "" {
					w.markAsSuspect(filepath.Base(w.store()), c.member, c.suspect)
				}
				switch {
				case hasInput:
				case c.withoutInput == refused:
					w.expectTexts(w.startWithoutInput(), upgradeRefused, c.step)
					w.checkRows()
					continue
				default:
					w.expectTexts(w.startWithoutInput(), upgradeApplied)
				}
				w.resume()
				w.expectTexts(w.do("ledger PIPELINE --format json"), "correct "+c.step)
				stored := w.storedDefinition()
				mark, _ := stored.MarkOf(c.state)
				if isAccepted := !hasInput && c.withoutInput == accepted; (mark.Kind == plan.Accepted) != isAccepted {
					t.Errorf("with input %t, the state has the mark %q", hasInput, mark.Kind)
				}
				if c.query != "" {
					want = w.read("sql " + c.query)
				}
				if d := difference(w.read(table), want, nil); d != "" || len(want) == 0 {
					t.Errorf("with input %t, the state differs from the %d expected rows: %s", hasInput, len(want), d)
				}
			}
		})
	}
}

// resumeAsNew runs the YAML pipeline of a fixture over all its input, with a new store and without its sinks.
func resumeAsNew(t *testing.T, fixture string) *workspace {
	t.Helper()
	w := unpack(t, fixture)
	check(t, os.RemoveAll(w.path(dataDir)))
	check(t, os.RemoveAll(w.path("out.db")))
	text, _, _ := strings.Cut(string(readFile(t, w.path(w.Pipeline))), "\nsinks:")
	writeFile(t, w.path(w.Pipeline), []byte(text))
	w.do(runLine)
	w.resume()
	return w
}
