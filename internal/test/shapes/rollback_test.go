package shapes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
)

// tipped is original with one more field.
type tipped struct {
	N      int64
	Tip    int64
	Cents  int32
	Fee    int32
	Wallet wallet
}

func (tipped) of(p payment) tipped {
	return tipped{p.N, 700, int32(p.Cents), int32(p.Fee), wallet{p.Balance, memo}}
}

func (v tipped) meaning() payment { return original{v.N, v.Cents, v.Fee, v.Wallet}.meaning() }

// rollBack runs the first command that the refusal of a program advises.
func (s *service) rollBack(declare program, lost string) {
	s.t.Helper()
	message := s.refusal(declare)
	command, _, _ := strings.Cut(message, "without a command")
	loss := regexp.MustCompile(`loss: .* loses its stored values`).FindString(command)
	expectText(s.t, strings.ToLower(loss), lost)
	o := admin.MigrateOptions{Accept: strings.Contains(command, "MigrateOptions.Accept")}
	for _, flag := range regexp.MustCompile(`MigrateOptions.DropFields ([\w.:]+)`).FindAllStringSubmatch(command, -1) {
		o.DropFields = append(o.DropFields, flag[1])
	}
	if _, err := admin.Migrate(s.t.Context(), admin.Target{Pipeline: s.pipeline(declare), DataDir: s.dir}, o); err != nil {
		s.t.Fatalf("%s\ngives %v", message, err)
	}
}

func TestRollbackOfAnAddedFieldInEveryOperator(t *testing.T) {
	t.Parallel()
	const round = 40
	s := newService(t, round)
	s.run(rewritable[tipped])
	s.deleteInput()
	s.rollBack(rewritable[original], "tip")
	expectLines(t, s.finish(rewritable[original]), unedited(t, round, rewritable[original]))
	s.verify(rewritable[original])
}

var acceptRemoval = engine.WithMigration(engine.Migration{Name: "removal", Accept: true})

func TestRollbackOfAnAddedAccumulator(t *testing.T) {
	t.Parallel()
	type before struct {
		Cents agg.Collect[int64]
		N     agg.Counter
	}
	type after struct {
		Fees    agg.Collect[int64]
		Refunds agg.Counter
		Cents   agg.Collect[int64]
		N       agg.Counter
	}
	added := fields(func(a *after, p payment) {
		a.N.Inc()
		a.Fees.Add(p.Fee)
		a.Cents.Add(p.Cents)
	}, func(*after) string { return "" })
	old := fields(func(a *before, p payment) {
		a.N.Inc()
		a.Cents.Add(p.Cents)
	}, func(a *before) string { return fmt.Sprint(a.N.Value(), len(a.Cents.Values())) })
	drop := engine.WithMigration(engine.Migration{Name: "edit", DropFields: []string{"sessions:fees", "sessions:refunds"}})
	for _, opts := range [][]engine.PipelineOption{{acceptRemoval}, {drop}} {
		s := newService(t, 4000) // the lists are in chunks
		s.run(added)
		s.deleteInput()
		expectText(t, s.refusal(old), "sessions would lose the stored values")
		expectLines(t, s.finish(old, opts...), []string{"8000 8000"})
	}
}

func TestRemovalOfAMeasure(t *testing.T) {
	t.Parallel()
	measuring := func(measures ...engine.Measure[payment]) program {
		return func(s *service, in engine.Stream[payment]) []engine.Stream[string] {
			rows := engine.FromTable(engine.Latest(in, "latest", s.key))
			all := engine.GroupRows(rows, func(payment) int64 { return 0 })
			engine.AggregateRows(all, "cents", measures...)
			return []engine.Stream[string]{engine.Map(in, func(payment) string { return "" })}
		}
	}
	cents := func(p payment) int64 { return p.Cents }
	s := newService(t, 400)
	s.run(measuring(engine.Max("high", cents), engine.Min("low", cents)))
	s.deleteInput()
	edited := measuring(engine.Min("low", cents))
	s.run(edited, acceptRemoval)
	h := start(t, s.pipeline(edited), engine.Options{DataDir: s.dir})
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows, _, err := engine.ReadState[int64, int64](t.Context(), h, "cents")
	if want := s.paymentAt(401).Cents; err != nil || rows[0] != want {
		t.Errorf("the rows are %v, %v; want %d", rows, err, want)
	}
}
