package shapes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// totals sums all payments in a state with the given name.
func totals[T version[T]](name string) program {
	return func(s *service, in engine.Stream[payment]) []engine.Stream[string] {
		o := newOperators[T](s, in)
		o.custom(engine.GroupBy(o.in, func(T) int64 { return 0 }), name, agg.Reduce("sum", sum[T]))
		return o.results
	}
}

// expectTotal checks that the last result is the sum of the whole input, without tips.
func (s *service) expectTotal(name string) {
	s.t.Helper()
	lines := s.output()
	if got, want := lines[len(lines)-1], fmt.Sprint(name, " ", s.total(s.partition().End())); got != want {
		s.t.Errorf("the last result is %s, want %s", got, want)
	}
}

func (s *service) total(records int64) (sum payment) {
	for n := range records {
		sum = sum.plus(s.paymentAt(n))
	}
	sum.Tip = 0
	return sum
}

func converting(conversions ...engine.Conversion) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: "edit", Convert: conversions})
}

func TestBadConversionsLoseNothing(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(totals[original]("totals"))
	edited := totals[reworked]("totals")
	expectText(t, s.refusal(edited, engine.WithMigration(engine.Migration{Name: "edit", Accept: true})), "engine.Convert(")
	for want, c := range map[string]engine.Conversion{
		"no such account":      engine.Convert("totals", func(original) (r reworked, _ error) { return r, errors.New("no such account") }),
		"boom":                 engine.Convert("totals", func(original) (reworked, error) { panic("boom") }),
		"field tip is added":   engine.Convert("totals", func(grown) (r reworked, _ error) { return r, nil }),
		"returns shapes.grown": engine.Convert("totals", convert[grown]),
		`the name "total"`:     engine.Convert("total", convert[reworked]),
		"use Rebuild":          engine.Convert("totals", func(key int64) (int64, error) { return key, nil }),
	} {
		expectText(t, fmt.Sprint(s.try(s.pipeline(edited, converting(c)))), want)
	}
	s.run(totals[original]("totals"))
	for range 2 { // the second start must not convert again
		s.run(edited, converting(engine.Convert("totals", convert[reworked])))
	}
	s.expectTotal("totals")
}

func TestEditOfRenamedAndReturningStates(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(totals[original]("totals"))
	renamed := engine.Migration{Name: "rename", Rename: map[string]string{"totals": "sums"}}
	s.run(totals[reordered]("sums"), engine.WithMigration(renamed))
	s.expectTotal("sums")

	added := engine.Migration{Name: "add", Backfill: []string{"accounts"}}
	if err := s.try(s.pipeline(nested(func(*struct{ N int }) {}), engine.WithMigration(added))); err != nil {
		t.Fatal(err)
	}
	expectText(t, s.refusal(totals[reworked]("sums")), "field wallet.Balance is removed")
}

type account[W any] struct{ Wallet W }

// nested keeps a struct within a JSON column, and updates it for each record.
func nested[W any](update func(*W)) program {
	fold := agg.Fold("a", func() (a account[W]) { return a }, func(a account[W], _ payment) account[W] {
		update(&a.Wallet)
		return a
	})
	return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		rows := engine.AggregateAll(in, "accounts", fold)
		text := func(r engine.Result[bool, account[W]]) string { return fmt.Sprint(r.Value.Wallet) }
		return []engine.Stream[string]{engine.Map(engine.Updates[account[W]](rows), text)}
	}
}

var (
	withoutBonus = nested(func(w *struct{ N int }) { w.N++ })
	withBonus    = nested(func(w *struct{ N, Bonus int }) {
		w.N++
		w.Bonus += 10
	})
)

func TestNestedFieldNeedsADecisionOnlyToReturn(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(withoutBonus)
	s.run(withBonus)
	if old, edited := s.verify(withoutBonus), s.verify(withBonus); old != 1 || edited != 3 {
		t.Errorf("the replays begin at txids %d and %d, want 1 and 3", old, edited)
	}
	for range 2 { // no batch runs, so the stored row keeps its bonus
		if err := s.try(s.pipeline(withoutBonus)); err != nil {
			t.Fatal(err)
		}
	}
	s.run(withBonus, advised[original](t, s.refusal(withBonus)))
	expectLines(t, s.output(), []string{"{3}", "{4}", "{7 30}", "{8 40}", "{11 70}", "{12 80}"})
	s.verify(withBonus)
}

// interrupt leaves a batch that the sink has committed, and the store has only recorded.
func (s *service) interrupt(declare program) {
	s.produce()
	s.out.Fault = func(op string, done bool) error {
		if op == "commit" && done {
			return batch.NewError(batch.Permanent, batch.CodeInternal, op, errors.New("killed"), "")
		}
		return nil
	}
	expectText(s.t, fmt.Sprint(s.try(s.pipeline(declare))), "killed")
	s.out.Fault = nil
}

func TestRecordedBatchIsFinishedByItsOwnTypes(t *testing.T) {
	for name, versions := range map[string][2]program{
		"rewritten": {totals[original]("totals"), totals[reordered]("totals")},
		"added":     {withoutBonus, withBonus},
		"removed":   {withBonus, withoutBonus},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, edited := versions[0], versions[1]
			s := newService(t, 4)
			s.run(old)
			s.interrupt(old)
			expectText(t, fmt.Sprint(s.try(s.pipeline(edited))), "hasn't committed")
			s.run(old)
			s.run(edited)
			s.verify(old)
			s.verify(edited)

			undisturbed := newService(t, 4)
			for _, declare := range []program{old, old, old, edited} {
				undisturbed.run(declare)
			}
			got, want := s.output(), undisturbed.output()
			expectLines(t, got[len(got)-1:], want[len(want)-1:])
		})
	}
}

func TestRecordedBatchSurvivesAnEditThatKeepsItsBytes(t *testing.T) {
	t.Parallel()
	narrow := nested(func(w *struct{ N int16 }) { w.N++ })
	s := newService(t, 4)
	s.run(narrow)
	s.interrupt(narrow)
	s.run(withoutBonus)
	lines := s.output()
	expectLines(t, lines[len(lines)-1:], []string{"{12}"})
	s.verify(withoutBonus)
}

type externalTable struct{ rows *sinktest.MemoryTable }

func (externalTable) Describe(state.Schema) (string, error) { return "memory", nil }
func (externalTable) Expires() bool                         { return false }

func (t externalTable) Open(string, state.Schema, emitter.Env) (sink.Table, error) {
	return t.rows.Open()
}

func TestExternalStateGetsTheRewrittenRows(t *testing.T) {
	t.Parallel()
	content := func(versions ...func(*service, ...engine.PipelineOption) *engine.Pipeline) map[string]string {
		s := newService(t, 4)
		var table sinktest.MemoryTable
		for _, version := range versions {
			s.produce()
			p := version(s)
			engine.WriteThrough(p, "latest", externalTable{&table})
			if err := s.try(p); err != nil {
				t.Fatal(err)
			}
		}
		return table.Content()
	}
	got := content(decoded[original], decoded[reordered])
	if want := content(decoded[reordered], decoded[reordered]); len(want) != 8 || !maps.Equal(got, want) {
		t.Errorf("the table has %q, want %q", got, want)
	}
}

func TestReleasedStoreAdoptsShapes(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	old := totals[original]("totals")
	s.run(old)
	db := s.open()
	stored, _, errRead := db.Plan(t.Context())
	d, errDecode := definition.Decode(stored.Definition)
	d.Types = plan.GoTypes{}
	if err := errors.Join(errRead, errDecode, db.SetPlan(t.Context(), definition.PlanFor(stored.Sum, d)), db.Close()); err != nil {
		t.Fatal(err)
	}
	edited := totals[reworked]("totals")
	expectText(t, s.refusal(edited, converting(engine.Convert("totals", convert[reworked]))), "with the previous types")
	s.run(old)
	if first := s.verify(old); first != 1 {
		t.Errorf("the replay begins at txid %d, so the plan has changed", first)
	}
	s.run(edited, advised[reworked](t, s.refusal(edited)))
	s.expectTotal("totals")
}

// keyed counts the rows of a table. The names of its key columns do not show the order of the fields.
func keyed[K comparable](key func(payment) K) program {
	return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		rows := engine.FromTable(engine.Latest(in, "latest", key, "a", "b"))
		all := engine.GroupRows(rows, func(payment) int64 { return 0 })
		return []engine.Stream[string]{counts("cents", engine.AggregateRows(all, "cents", engine.Sum("n", cents)))}
	}
}

func cents(p payment) int64 { return p.Cents }

func TestEditedKeyIsRebuiltWithItsReaders(t *testing.T) {
	t.Parallel()
	type before struct{ Bank, Account int64 }
	type after struct{ Account, Bank int64 }
	edited := keyed(func(p payment) after { return after{Bank: 9, Account: p.N % 4} })
	s := newService(t, 4)
	s.run(keyed(func(p payment) before { return before{Bank: 9, Account: p.N % 4} }))
	message := s.refusal(edited)
	expectText(t, message, "state latest: in its key, field bank now follows account", "Rebuild")
	expectLines(t, s.finish(edited, advised[original](t, message)), unedited(t, 4, edited))
}

func TestConvertedTableWithoutCopies(t *testing.T) {
	t.Parallel()
	declare := keyed(func(p payment) struct{ Bank, Account int64 } { return struct{ Bank, Account int64 }{9, p.N % 4} })
	s := newService(t, 4)
	s.run(declare, engine.PureFunctions)
	m := engine.Migration{Name: "double"}
	m.Convert = append(m.Convert, engine.Convert("latest", func(p payment) (payment, error) { return p.plus(p), nil }))
	expectText(t, s.refusal(declare, engine.PureFunctions, engine.WithMigration(m)), "cents cannot keep its rows")
	m.Rebuild = []string{"cents"}
	// After three new payments, the sum still has the doubled 503 cents of the fourth account.
	want := unedited(t, 4, declare)
	want[slices.Index(want, fmt.Sprint("cents 0 ", 504+505+506+503))] = fmt.Sprint("cents 0 ", 504+505+506+2*503)
	slices.Sort(want)
	expectLines(t, s.finish(declare, engine.PureFunctions, engine.WithMigration(m)), want)
}

func fields[A any](add func(*A, payment), text func(*A) string) program {
	return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		sessions := engine.GroupByWindow(in, window.Session(time.Hour), func(payment) bool { return true }, "all")
		closed := engine.Closed[A](engine.Aggregate(sessions, "sessions", agg.Fields(add)))
		return []engine.Stream[string]{engine.Map(closed, func(r engine.Result[bool, A]) string { return text(&r.Value) })}
	}
}

func TestAccumulatorsAreAddedAndReordered(t *testing.T) {
	t.Parallel()
	type before struct {
		N           agg.Counter
		Cents, Fees agg.Collect[int64]
	}
	type after struct {
		Fees, Tips agg.Collect[int64]
		N          agg.Counter
		Cents      agg.Collect[int64]
	}
	s := newService(t, 4000) // the lists are in chunks
	s.run(fields(func(a *before, p payment) {
		a.N.Inc()
		a.Cents.Add(p.Cents)
		a.Fees.Add(p.Fee)
	}, func(*before) string { return "" }))
	s.deleteInput()
	edited := fields(func(a *after, p payment) {
		a.N.Inc()
		a.Cents.Add(p.Cents)
		a.Fees.Add(p.Fee)
		a.Tips.Add(p.Tip)
	}, func(a *after) string {
		cents, fees := a.Cents.Values(), a.Fees.Values()
		return fmt.Sprint(a.N.Value(), len(cents), slices.Min(cents), len(fees), slices.Max(fees), len(a.Tips.Values()))
	})
	expectLines(t, s.finish(edited, advised[original](t, s.refusal(edited))), []string{"8000 8000 500 8000 7 4000"})
}

// decoded stores the type that its source decodes.
func decoded[T version[T]](s *service, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("payments", opts...)
	engine.Latest(engine.From(p, "in", source{s.input}, codec.JSON[T]()), "latest", number[T])
	return p
}

func TestEditOfDecodedTypeAndItsReaders(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.produce()
	err := s.try(decoded[original](s))
	s.deleteInput()
	if err := errors.Join(err, s.try(decoded[reordered](s))); err != nil {
		t.Fatal(err)
	}
	migration := advised[reworked](t, fmt.Sprint(s.try(decoded[reworked](s))))
	h := start(t, decoded[reworked](s, migration), engine.Options{DataDir: s.dir})
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows, _, err := engine.ReadState[int64, reworked](t.Context(), h, "latest")
	if err != nil || rows[0].Cents != 500 || rows[0].Fee != 1 {
		t.Errorf("the rows are %v, %v", rows, err)
	}
	_, _, err = engine.ReadState[int64, original](t.Context(), h, "latest")
	expectText(t, fmt.Sprint(err), "field wallet.Mills is removed")
	_, err = engine.NewReader[int64, reordered](h, "latest")
	expectText(t, fmt.Sprint(err), "field cents now follows fee")
}

func TestRowsOfRefusesSwappedFields(t *testing.T) {
	t.Parallel()
	p := engine.New("payments")
	in := engine.From(p, "in", source{}, codec.JSON[payment]())
	engine.PartitionPersist(in, "own", func(*engine.Batch, []payment, *engine.KV[int64, reordered]) error { return nil })
	engine.RowsOf[int64, original](p, "own")
	expectText(t, fmt.Sprint(p.Validate()), "RowsOf own", "field fee now follows cents")
}
