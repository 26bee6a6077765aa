package stages_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rel/reltest"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// tree describes steps, each with those that follow it in parentheses.
func tree(steps []*stages.Step) string {
	var parts []string
	for _, s := range steps {
		switch w, writes := s.Node.(*rel.Write); {
		case writes:
			parts = append(parts, "write "+w.Sink)
		case s.To != nil:
			parts = append(parts, "to "+s.To.Name)
		default:
			parts = append(parts, strings.TrimPrefix(fmt.Sprintf("%T", s.Node), "*rel.")+"("+tree(s.Next)+")")
		}
	}
	return strings.Join(parts, ", ")
}

func names(operators []*stages.Operator) string {
	var all []string
	for _, x := range operators {
		all = append(all, x.Name)
	}
	return strings.Join(all, " ")
}

// The order of the paths decides the order of a record's rows, and so the digests.
func TestPathsShareTheirStepsAndKeepTheirOrder(t *testing.T) {
	var b reltest.Builder
	events := b.Scan("events", "k", "v", "unread")
	large := events.Above("v", events.Ref("k"))
	b.Write("first", large, "k")
	b.Write("all", events, "k")
	counts := b.Count("counts", b.Set(large, "copy", large.Ref("k")), "copy")
	b.Write("last", large, "k")
	b.Write("updates", counts.NewValues(), "n")
	b.Count("unwritten", events)

	g := stages.Cut(&b.Plan)
	source := g.Sources[0]
	if got, want := tree(source.Steps), "Filter(write first, Project(to counts), write last), write all, to unwritten"; got != want {
		t.Errorf("the source's stage is %s, want %s", got, want)
	}
	if got, want := tree(g.Operators[0].Next.Steps), "write updates"; got != want {
		t.Errorf("the aggregate's stage is %s, want %s", got, want)
	}
	if g.Operators[1].Next != nil {
		t.Error("there is a stage for results that nothing reads")
	}
	if !source.Reads(events.Column("v").ID) || source.Reads(events.Column("unread").ID) {
		t.Error("the source's stage should read v, and not unread")
	}
}

func TestAStageTakesTheLowestLimitOfItsPaths(t *testing.T) {
	var b reltest.Builder
	events := b.Scan("events", "k")
	for i, limit := range []int{4, 2, 0, 3} {
		b.Write(fmt.Sprint("sink", i), events, "k")
		b.Plan.Outputs[i].End().Parallel = limit
	}
	if got := stages.Cut(&b.Plan).Sources[0].Parallel; got != 2 {
		t.Errorf("%d tasks run at once, want 2", got)
	}
}

// chain returns a plan with a table, and aggregates after a pure step, a random step and another aggregate.
func chain() *rel.Plan {
	var b reltest.Builder
	changes := b.Scan("changes", "id", "k")
	table := b.Latest("table", changes, "id", "k")
	pure := b.Count("pure", table.Above("id", table.Ref("k")), "k")
	b.Count("random", table.Above("id", reltest.Random()), "k")
	b.Count("chained", pure, "n")
	b.Count("appended", changes, "k")
	return &b.Plan
}

func TestExchangesAndCopies(t *testing.T) {
	for _, c := range []struct {
		copies     []string
		want       string
		recomputes bool
	}{
		{nil, "table@0 pure@1 random.inputs@2 random@3 chained@4 appended@5", true},
		{[]string{"pure.inputs"}, "table@0 pure.inputs@1 pure@2 random.inputs@3 random@4 chained@5 appended@6", false},
	} {
		g := stages.Cut(stages.WithCopies(chain(), c.copies))
		var exchanges []string
		for _, x := range g.Operators {
			if x.Retractor != nil {
				exchanges = append(exchanges, fmt.Sprint(x.Retractor.Name, "@", x.Retractor.Slot))
			}
			exchanges = append(exchanges, fmt.Sprint(x.Name, "@", x.Slot))
		}
		if got := strings.Join(exchanges, " "); got != c.want {
			t.Errorf("with the copies %v, the exchanges are %s, want %s", c.copies, got, c.want)
		}
		if got := g.Operators[0].Next.Recomputes(); got != c.recomputes {
			t.Errorf("with the copies %v, the table's stage recomputes old rows: %t", c.copies, got)
		}
	}
}

// A migration computes these states without the sources, so a wrong yes would store wrong rows.
func TestFillOf(t *testing.T) {
	g := stages.Cut(chain())
	for states, want := range map[string]string{
		"pure":         "table",
		"chained":      "pure",
		"pure chained": "table",
		"random":       "",
		"pure random":  "",
		"appended":     "",
		"table":        "",
	} {
		got := ""
		if d, ok := g.FillOf(strings.Fields(states)); ok {
			got = names(d.Stored)
		}
		if got != want {
			t.Errorf("%s can be computed from %q, want %q", states, got, want)
		}
	}
	g = stages.Cut(stages.WithCopies(chain(), []string{"chained.inputs"}))
	d := g.FillOfCopies([]string{"chained.inputs", "random.inputs"})
	if names(d.Computed) != "chained" || names(d.Stored) != "pure" {
		t.Errorf("the copies of %q are computed from %q, want chained from pure", names(d.Computed), names(d.Stored))
	}
}

// Rows that keep their key stay in their shard, so a wrong yes would split a key between shards.
func TestKeepsKey(t *testing.T) {
	for _, c := range []struct {
		key       string
		leftOuter bool
		want      bool
	}{
		{"buyer", false, true},
		{"customer", false, true},
		{"copy", false, true},
		{"order", false, false},
		{"buyer", true, true},
		{"customer", true, false}, // it is null in the rows without a match
	} {
		var b reltest.Builder
		customers, orders := b.Scan("customers", "customer"), b.Scan("orders", "order", "buyer")
		joined := b.Join("joined", orders, "buyer", customers, "customer")
		joined.Node.(*rel.Join).Outer[0] = c.leftOuter
		b.Count("counts", b.Set(joined, "copy", joined.Ref("buyer")), c.key)
		g := stages.Cut(&b.Plan)
		if got := g.Operators[0].Next.KeepsKey(g.Operators[1]); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestOnlyTheSourcesOfAnOperatorExpireItsRows(t *testing.T) {
	var b reltest.Builder
	b.Scan("clicks", "at")
	events := b.Scan("events", "k", "at")
	b.Count("lasting", events, "k")
	b.Count("expiring", events, "k").Node.(*rel.Aggregate).State.TTL = &plan.TTL{After: time.Hour}
	g := stages.Cut(&b.Plan)
	if lasting, expiring := g.Operators[0].TimeSources, g.Operators[1].TimeSources; lasting != nil || !slices.Equal(expiring, []int{1}) {
		t.Errorf("the operators go by the sources %v and %v, want none and [1]", lasting, expiring)
	}
}
