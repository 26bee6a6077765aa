//go:build !record

package compat

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/state"
)

// releasedPlan returns the plan with which a store of the first or second release continues.
func releasedPlan(r *release, p pipeline) (*plan.Plan, error) {
	pl, err := released.Unwrap(p.Plan())
	if err == nil && r == firstRelease {
		pl, err = pl.UnderInitialSemantics(releasedStore{})
	}
	if err != nil {
		return nil, err
	}
	var outdated []string
	for _, c := range pl.Corrections {
		if c.Name == "event-ttl" {
			outdated = append(outdated, c.Outdated(releasedStore{})...)
		}
	}
	choices := pl.Choices
	choices.Outdated = outdated
	return pl.Compile(choices)
}

// releasedStore has every state that the first release can have.
type releasedStore struct{ plan.Stored }

func (releasedStore) Schema(name string) (state.Schema, bool) {
	return state.Schema{Name: name}, !strings.HasSuffix(name, ".groups")
}

func TestAnAggregateThatIsAddedToAnUncorrectedStoreRetracts(t *testing.T) {
	t.Parallel()
	w := unpack(t, "f7d0d45/chained")
	w.grow(w.Pipeline, []byte("  users:\n    from: by_user\n    steps:\n      - aggregate: {n: count()}\n"))
	w.resume()
	want := []row{{"n": json.RawMessage(strconv.Itoa(len(w.read("state by_user"))))}}
	if d := difference(w.read("state users"), want, nil); d != "" {
		t.Error(d)
	}
}

// TestDataDirectoriesOfTheRelease shows that the same store keeps the release's results until it is migrated.
func TestTheWarningOfAChainedAggregateNamesAMigrationThatCorrectsIt(t *testing.T) {
	t.Parallel()
	const remedy = "--rebuild all"
	w := unpack(t, "f7d0d45/chained")
	if _, log := w.exits(0, runLine); advisedFlags(log) != remedy {
		t.Fatalf("no warning with %q:\n%s", remedy, log)
	}
	if _, text := w.exits(2, "migrate PIPELINE --accept"); !strings.Contains(text, "--rebuild all") {
		t.Errorf("--accept is not refused with the remedy:\n%s", text)
	}
	w.do("migrate PIPELINE --rebuild all")
	w.resume()
	if _, log := w.exits(0, runLine); strings.Contains(log, remedy) {
		t.Errorf("the warning remains:\n%s", log)
	}
	users, rows := w.read("state by_user"), 0
	for _, user := range users {
		n, err := strconv.Atoi(string(user["rows"]))
		check(t, err)
		rows += n
	}
	want := []row{{"users": json.RawMessage(strconv.Itoa(len(users))), "rows": json.RawMessage(strconv.Itoa(rows))}}
	if d := difference(w.read("state all"), want, nil); d != "" {
		t.Error(d)
	}
	w.verify()
}
