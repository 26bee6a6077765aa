package backlog

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/spec"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many cases to run (default: 40, or 1,000 in a full run)")
	first = flag.Uint64("first", 0, "the seed of the first case")
)

const defaultCases = 40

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

// fixedSeeds are added to the default ones. They catch a former fault, or draw an option, that those miss.
var fixedSeeds = []uint64{42, 48, 73, 89}

func consecutive(from, n uint64) (all []uint64) {
	for i := range n {
		all = append(all, from+i)
	}
	return all
}

func chosenSeeds() []uint64 {
	all := consecutive(*first, cases())
	if len(all) == defaultCases {
		all = append(all, fixedSeeds...)
	}
	return all
}

func TestBacklogGivesTheResultsOfLiveInput(t *testing.T) {
	drawn := options{"racing dedup": false}
	for _, op := range operators {
		drawn.note(op.name, false)
	}
	var total tally
	for _, seed := range chosenSeeds() {
		c := generate(seed, inGo)
		drawn.add(c.drawn)
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			j := judge{tally: &total}
			j.run(t, c)
			if c.portable {
				j.run(t, generate(seed, inYAML))
			}
			if faults := slices.Concat(j.rejected, j.differences); len(faults) > 0 {
				t.Error(faults[0])
			}
		})
		if !passed {
			t.Logf("seed %d: %q\n%s%s", seed, c.drawn.list(true), c.yaml(), c.input)
		}
	}
	t.Logf("keys: %+v", total)
	requireAllDrawn(t, drawn)
}

func requireAllDrawn(t *testing.T, drawn options) {
	if missing := drawn.list(false); cases() >= defaultCases && len(missing) > 0 {
		t.Errorf("no case draws %q", missing)
	}
}

// tally counts the keys that were compared with the model or with the live run, and the differences that were excused.
type tally struct{ withModel, withLive, excused int }

// judge runs a case, and collects its faults.
type judge struct {
	tally                 *tally
	differences, rejected []string
}

func (c *chain) plan() (*plan.Plan, error) {
	if c.language == inGo {
		return c.golang.Plan()
	}
	parsed, err := spec.Parse("generated.yaml", []byte(c.yaml()), spec.Options{})
	if err != nil {
		return nil, err
	}
	return parsed.Plan()
}

func (j *judge) run(t *testing.T, c *chain) {
	pl, err := c.plan()
	if err != nil {
		t.Fatal(err)
	}
	var live outcome
	for i, s := range schedules(c.r, c.input) {
		where := string(c.language) + ", " + s.name
		got := c.run(t, pl, s.steps(c.input))
		for _, cause := range got.rejected {
			j.rejected = append(j.rejected, where+": a row is rejected by "+cause)
		}
		if i == 0 {
			live = got
		}
		for _, k := range c.checks {
			switch {
			case k.verify != nil:
				j.tally.withModel += len(got.results[k.name])
				for _, fault := range k.verify(got.results[k.name]) {
					j.differences = append(j.differences, fmt.Sprintf("%s: %s: %s", where, k.name, fault))
				}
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
		if slices.Equal(got[key], want[key]) {
			continue
		}
		var causes []string
		if k.causes != nil {
			causes = k.causes(key)
		}
		if len(got[key]) == len(want[key]) && validateNames(pl, k.name, causes) {
			j.tally.excused++
		} else {
			j.differences = append(j.differences, fmt.Sprintf("%s: %s, key %d: got %v, want %v; causes in the input: %q",
				where, k.name, key, got[key], want[key], causes))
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
