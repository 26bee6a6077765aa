package enginetest_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// observedTB is a test whose failures and log can be read once its cleanups have run.
type observedTB struct {
	failingTB
	log      string
	cleanups []func()
}

func (o *observedTB) Logf(format string, args ...any) { o.log += fmt.Sprintf(format, args...) }
func (o *observedTB) Fatal(args ...any)               { o.Fatalf("%s", fmt.Sprint(args...)) }
func (o *observedTB) Cleanup(f func())                { o.cleanups = append(o.cleanups, f) }

// VerifyOptions keeps Deterministic short.
func (*observedTB) VerifyOptions() scripted.Options { return scripted.Options{Crashes: 1} }

func observe(t *testing.T, test func(testing.TB)) *observedTB {
	o := &observedTB{failingTB: failingTB{TB: t}}
	var wg sync.WaitGroup
	wg.Go(func() { test(o) })
	wg.Wait()
	for _, cleanup := range slices.Backward(o.cleanups) {
		cleanup()
	}
	return o
}

func viewsAndClicks() *engine.Pipeline {
	p := engine.New("pages", engine.OnBadRecord(engine.Skip))
	bound := engine.FutureBound(time.Hour)
	all := engine.Merge(viewsOf(p, "views", bound), viewsOf(p, "clicks", bound))
	engine.Aggregate(engine.GroupBy(all, pageOf, "page"), "counts", agg.Count[view]("n"))
	return p
}

func TestRejectedInput(t *testing.T) {
	today := enginetest.Clock.AddDate(1, 0, 0)
	ahead := viewAt("a", today)
	timely := viewAt("a", at(0, 0))
	const unchecked = "the test checks nothing for views: every record was rejected"
	checks := map[string]func(testing.TB, ...enginetest.Input){
		"Run":           func(tb testing.TB, in ...enginetest.Input) { enginetest.Run(tb, viewsAndClicks(), in...) },
		"Deterministic": func(tb testing.TB, in ...enginetest.Input) { enginetest.Deterministic(tb, viewsAndClicks, in...) },
		"Backlog":       func(tb testing.TB, in ...enginetest.Input) { enginetest.Backlog(tb, viewsAndClicks, in...) },
	}
	for _, c := range []struct {
		name         string
		in           []enginetest.Input
		failure, log string
		only         []string // the checks; nil for all
	}{
		{
			name: "all future", in: []enginetest.Input{{"views": {ahead}}, {"views/1": {ahead}}},
			failure: unchecked, log: "2 rows were rejected (0 bad, 0 late, 2 future)",
		},
		{
			name: "one source future", in: []enginetest.Input{{"views": {ahead}, "clicks": {timely}}},
			failure: unchecked, log: "first future row: views/0, offset 0",
		},
		{
			name: "future, then advanced", in: []enginetest.Input{{"views": {ahead}}, enginetest.AdvanceTo(today)},
			failure: unchecked, log: "1 future",
		},
		{name: "clock set", in: []enginetest.Input{enginetest.Input{"views": {ahead}}.At(today)}},
		{
			name: "some future", in: []enginetest.Input{{"views": {timely, ahead}, "clicks": {"no JSON"}}},
			log: "to accept the future rows, set the clock with Input.At", only: []string{"Run", "Deterministic"},
		},
		{name: "all bad", in: []enginetest.Input{{"views": {"no JSON"}}}, log: "first bad row: views/0, offset 0"},
		{
			name: "no records", in: []enginetest.Input{{}},
			failure: "its input has no records", only: []string{"Deterministic", "Backlog"},
		},
	} {
		for name, check := range checks {
			if c.only != nil && !slices.Contains(c.only, name) {
				continue
			}
			t.Run(c.name+"/"+name, func(t *testing.T) {
				got := observe(t, func(tb testing.TB) { check(tb, c.in...) })
				expectText(t, "failure", got.failure, c.failure)
				expectText(t, "log", got.log, c.log)
				if c.failure == unchecked {
					expectText(t, "failure", got.failure, "Input.At")
				}
			})
		}
	}
}

// expectText checks that got contains want, or is empty if want is.
func expectText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("the %s is %q, want %q", what, got, want)
	}
}

func TestWindowsThatTheClockKeepsOpen(t *testing.T) {
	today := enginetest.Clock.AddDate(1, 0, 0)
	in := enginetest.Input{"views": {viewAt("a", today)}}
	got := observe(t, func(tb testing.TB) { enginetest.Run(tb, views(), in) })
	expectText(t, "failure", got.failure, "the test checks nothing for views: results wait for a watermark")
	got = observe(t, func(tb testing.TB) { enginetest.Run(tb, views(), in.At(today)) })
	expectText(t, "failure", got.failure, "")
}

func TestExpectedFutureRows(t *testing.T) {
	in := enginetest.Input{"views": {viewAt("a", enginetest.Clock.Add(2*time.Hour))}}
	got := enginetest.Run(t, viewsAndClicks(), in).RejectedIn(1)
	if len(got) != 1 || got[0].Kind != "future" {
		t.Errorf("rejected: %+v", got)
	}
}
