package backlog

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many cases to run (default: 60, or 1,000 in a full run)")
	first = flag.Uint64("first", 0, "the seed of the first case")
)

const defaultCases = 60

func cases() uint64 {
	switch {
	case *seeds > 0:
		return *seeds
	case testenv.Full():
		return 1000
	case testing.Short():
		return 4
	}
	return defaultCases
}

// fixedSeeds have failed before, and are added to the default ones.
var fixedSeeds = []uint64{245, 250, 497, 581, 594}

func chosenSeeds() (all []uint64) {
	for i := range cases() {
		all = append(all, *first+i)
	}
	if len(all) == defaultCases {
		all = append(all, fixedSeeds...)
	}
	return all
}

func TestBacklogGivesTheResultsOfLiveInput(t *testing.T) {
	used := map[string]int{}
	var total tally
	for _, seed := range chosenSeeds() {
		c := generate(seed, inGo)
		for _, name := range c.used {
			used[name]++
		}
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			j := judge{tally: &total}
			j.run(t, c, txstate.CurrentSemantics)
			if c.portable {
				j.run(t, generate(seed, inYAML), txstate.CurrentSemantics)
			}
			if faults := slices.Concat(j.rejected, j.differences); len(faults) > 0 {
				t.Error(faults[0])
			}
		})
		if !passed {
			t.Logf("seed %d:\n%s%s", seed, c.yaml(), c.input)
		}
	}
	t.Logf("keys: %+v; operators: %v", total, used)
	if cases() >= defaultCases && len(used) < len(operators) {
		t.Errorf("the cases use only %d of %d operators", len(used), len(operators))
	}
}

// Version 7 lacks the order across branches, and trims a table's history without regard to its readers.
func TestCasesCatchTheFaultsOfSemantics7(t *testing.T) {
	var reordered, trimmed bool
	for seed := uint64(0); seed < defaultCases && !(reordered && trimmed); seed++ {
		c := generate(seed, inGo)
		if slices.Contains(c.used, "updater in time order") { // which that version lacks
			continue
		}
		j := judge{tally: new(tally)}
		j.run(t, c, txstate.Semantics7)
		if c.versions == nil {
			reordered = reordered || len(j.differences) > 0
		} else {
			trimmed = trimmed || len(j.rejected) > 0
		}
	}
	if !reordered || !trimmed {
		t.Errorf("found a wrong order: %t; found a lookup that was rejected: %t", reordered, trimmed)
	}
}

// tally counts the keys that were compared with the model or with the live run, and the differences that were excused.
type tally struct{ withModel, withLive, excused int }

// judge runs a case, and collects its faults.
type judge struct {
	tally                 *tally
	differences, rejected []string
}

func (c *chain) plan() (*released.Plan, error) {
	if c.language == inGo {
		return c.golang.Plan()
	}
	parsed, err := spec.Parse("generated.yaml", []byte(c.yaml()), spec.Options{})
	if err != nil {
		return nil, err
	}
	return parsed.Plan()
}

func (j *judge) run(t *testing.T, c *chain, semantics txstate.Semantics) {
	pl, err := released.Unwrap(c.plan())
	if err != nil {
		t.Fatal(err)
	}
	var live outcome
	for i, s := range schedules(c.r, c.input) {
		where := string(c.language) + ", " + s.name
		got := c.run(t, pl, s.steps(c.input), semantics)
		for _, cause := range got.rejected {
			j.rejected = append(j.rejected, where+": a row is rejected by "+cause)
		}
		if i == 0 {
			live = got
		}
		for _, k := range c.checks {
			switch {
			case k.want != nil:
				j.tally.withModel += len(k.want)
				j.compare(where+", against the model", pl, k, got.results[k.name], k.want)
			case i > 0:
				j.tally.withLive += len(live.results[k.name])
				j.compare(where+", against the live run", pl, k, got.results[k.name], live.results[k.name])
			}
		}
	}
}

func (j *judge) compare(where string, pl *plan.Plan, k check, got, want result) {
	both := maps.Clone(got)
	maps.Copy(both, want)
	for _, key := range slices.Sorted(maps.Keys(both)) {
		switch {
		case slices.Equal(got[key], want[key]):
		case len(got[key]) == len(want[key]) && validateNames(pl, k.name, k.causes(key)):
			j.tally.excused++
		default:
			j.differences = append(j.differences, fmt.Sprintf("%s: %s, key %d: got %v, want %v; causes in the input: %q",
				where, k.name, key, got[key], want[key], k.causes(key)))
		}
	}
}

// validateNames reports whether the command validate gives one of the causes for a step.
func validateNames(pl *plan.Plan, step string, causes []string) bool {
	for _, remark := range pl.Report.BatchDependent {
		for _, cause := range causes {
			if strings.Contains(remark.What, step) && strings.Contains(remark.Says, cause) {
				return true
			}
		}
	}
	return false
}
