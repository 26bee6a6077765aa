package deployments

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

func times(rate int64) func(int64) int64 { return func(n int64) int64 { return n * rate } }

func sum(s engine.Stream[int64], name string) *engine.State[int64] {
	return engine.Aggregate(engine.GroupBy(s, times(0)), name, agg.SumOf("sum", self))
}

// fees sums the numbers times a rate, which is also the version.
func fees(count, rate int64, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("shop", opts...)
	sum(engine.Map(numbers(p, count), times(rate)).Name("fee").Version(fmt.Sprint(rate)), "total")
	return p
}

func TestNewVersionNeedsADecision(t *testing.T) {
	s := newSite(t)
	s.deploy(fees(2, 1), holds("total", rows{0: 3}))
	s.refuses(fees(3, 10), `state total: version of step fee: was "1", is "10"`,
		`engine.WithMigration(engine.Migration{Name: "change-1", Rebuild: []string{"total"}})`)
	s.deploy(fees(3, 10, rebuild("change-1", "total")), holds("total", rows{0: 60}))
	s.refuses(fees(4, 100, rebuild("change-1", "total")), "in place of the migration change-1")
	s.refuses(fees(4, 100, accept("change-1")), "has been edited since it was applied")
	s.refuses(fees(4, 100, rebuild("typo", "totl")), "did you mean total?")
	s.deploy(fees(4, 100, accept("change-2")), holds("total", rows{0: 460}))
	s.refuses(fees(4, 10), `was "100", is "10"`)
}

func TestVersionReachesExactlyTheStatesAfterIt(t *testing.T) {
	build := func(versioned string) *engine.Pipeline {
		v := map[string]string{versioned: "2"}
		p := engine.New("shop")
		in := numbers(p, 2).Version(v["decoder"]).
			EventTime(func(n int64) time.Time { return time.Unix(n, 0) }, 0).Version(v["time"])
		mapped := engine.Map(in, self).Name("mapped")
		table := engine.Latest(mapped, "table", parity).Version(v["table"])
		mapped.Version(v["map"]) // after its consumer
		sum(engine.Lookup(in, table, parity, func(n int64, _ *int64) int64 { return n }), "found")
		sum(engine.Dedup(in, "seen", self).Version(v["dedup"]), "unique").Version(v["aggregate"])
		first := func(a, _ int64) int64 { return a }
		sum(engine.Join(in, in, time.Hour, self, self, first).Name("pairs").Version(v["join"]), "paired")
		update := func(*engine.Batch, []int64, *engine.KV[int64, int64], func(int64)) error { return nil }
		sum(engine.PartitionPersistEmit(in, "own", update).Version(v["persist"]), "emitted")
		return p
	}
	all := []string{"table", "found", "seen", "unique", "pairs.join", "paired", "own", "emitted"}
	s := newSite(t)
	s.deploy(build(""))
	for step, want := range map[string][]string{
		"decoder": all, "map": {"table", "found"}, "table": {"table", "found"}, "dedup": {"seen", "unique"},
		"aggregate": {"unique"}, "join": {"pairs.join", "paired"}, "persist": {"own", "emitted"},
	} {
		text := s.refuses(build(step), `was none, is "2"`)
		for _, state := range all {
			cause := regexp.MustCompile(`(?m)^  (state|each of states) ([^:]* )?` + regexp.QuoteMeta(state) + `\b[^:]*: version`)
			isInternal := strings.HasSuffix(state, ".join") // the state after it stands for it
			if cause.MatchString(text) != (slices.Contains(want, state) && !isInternal) {
				t.Errorf("%s should affect %v: %s", step, want, text)
			}
		}
	}
	s.refuses(build("time"), `source in: time: was a function, is a function of version "2"`)
}

func TestRenameKeepsTheVersion(t *testing.T) {
	build := func(name string, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("shop", opts...)
		sum(numbers(p, 2), name).Version("1")
		return p
	}
	s := newSite(t)
	s.deploy(build("old"))
	rename := engine.WithMigration(engine.Migration{Name: "m", Rename: map[string]string{"old": "new"}})
	s.deploy(build("new", rename), holds("new", rows{0: 3}))
	s.deploy(build("new"))
}

func TestVersionBeforeAnAppendingSink(t *testing.T) {
	s, out := newSite(t), new(set)
	for i, rate := range []int64{1, 10} {
		p := engine.New("shop")
		engine.To(engine.Map(numbers(p, int64(i+2)), times(rate)).Name("fee").Version(fmt.Sprint(rate)), "out", out)
		s.deploy(p)
	}
	out.expect(t, "1 2 30")
}

func TestVersionBeforeAnUpsertingSink(t *testing.T) {
	s, out := newSite(t), new(set)
	build := func(count, rate int64, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("shop", opts...)
		last := engine.FromTable(engine.Latest(numbers(p, count), "last", parity))
		engine.UpsertTo(engine.MapRows(last, times(rate)).Name("fee").Version(fmt.Sprint(rate)), "out", out)
		return p
	}
	s.deploy(build(2, 1))
	s.refuses(build(3, 10), `Rebuild: []string{"out"}`)
	s.deploy(build(3, 10, accept("a")))
	out.expect(t, "2 30")
	s.deploy(build(4, 100, rebuild("b", "out.sink")))
	out.expect(t, "300 400")
	s.deploy(build(5, 100))
	out.expect(t, "400 500")
}

func TestVersionUnderPureFunctions(t *testing.T) {
	build := func(count, before, after int64, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("shop", append(opts, engine.PureFunctions)...)
		in := engine.Map(numbers(p, count), times(before)).Name("before").Version(fmt.Sprint(before))
		last := engine.FromTable(engine.Latest(in, "last", parity))
		mapped := engine.MapRows(last, times(after)).Name("after").Version(fmt.Sprint(after))
		engine.AggregateRows(engine.GroupRows(mapped, times(0)), "total", engine.Sum("sum", self))
		return p
	}
	s := newSite(t)
	s.deploy(build(2, 1, 1))
	s.deploy(build(3, 7, 1, accept("a")), holds("total", rows{0: 2 + 21}))
	s.refuses(build(4, 7, 10, accept("b")), "could not retract", `Rebuild: []string{"total"}`)
	s.deploy(build(4, 7, 10, rebuild("b", "total")), holds("total", rows{0: 210 + 280}))
	s.deploy(build(5, 7, 10), holds("total", rows{0: 280 + 350}))
}

func TestRolloutOfAVersion(t *testing.T) {
	for name, slots := range map[string]int{"standby": 0, "cluster": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker, err := kfake.NewCluster(kfake.NumBrokers(1))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(broker.Close)
			launch := func(count, rate int64, opts ...engine.PipelineOption) *engine.Handle {
				journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute})
				opts = append(opts, engine.WithLedger(engine.Ledger{In: journal.Lease(time.Minute)}))
				if slots > 0 {
					opts = append(opts, engine.WithCluster(engine.Cluster{Slots: slots}))
				}
				return start(t, fees(count, rate, opts...), engine.Options{DataDir: t.TempDir(), Standby: slots == 0})
			}
			old := launch(2, 1)
			await(t, old, holds("total", rows{0: 3}))
			if err := launch(3, 10).Wait(); batch.CodeOf(err) != batch.CodePlanChanged {
				t.Fatalf("a new version without a decision ends with %v", err)
			}
			await(t, old, holds("total", rows{0: 3}))
			stop(t, old)
			next := launch(3, 10, accept("a"))
			await(t, next, holds("total", rows{0: 33}))
			if err := launch(3, 1).Wait(); batch.CodeOf(err) != batch.CodePlanChanged {
				t.Fatalf("the old version ends with %v", err)
			}
			stop(t, next)
		})
	}
}

func TestMisplacedVersions(t *testing.T) {
	p := engine.New("shop")
	total := sum(engine.Map(numbers(p, 1), self).Version("1"), "total").Version("1").Version("2")
	engine.Updates[int64](total).Version("1")
	for _, want := range []string{"map 1 has no name", `state total already has the version "1"`, "call it on the named step"} {
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
