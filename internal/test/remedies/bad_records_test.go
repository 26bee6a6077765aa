package remedies

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter/gen"
	kafkaemitter "github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

func projectInGo(t *testing.T) *project { return &project{t: t, dir: t.TempDir(), pipeline: "p"} }

// rewrite replaces the project's pipeline in Go with an empty one.
func (p *project) rewrite(options ...engine.PipelineOption) *engine.Pipeline {
	p.inGo = []*engine.Pipeline{engine.New("p", options...)}
	return p.inGo[0]
}

// numbers returns a stream of the numbers below count, each at the offset and the second of its value.
func numbers(p *engine.Pipeline, count int64) engine.Stream[int64] {
	type number struct{ N int64 }
	record := func(_ *batch.Rand, _ int32, n int64, r *batch.Record) { r.Value = fmt.Appendf(r.Value, `{"n":%d}`, n) }
	read := engine.From(p, "in", gen.New(gen.Config{Count: count, Partitions: 1, Make: record}), codec.JSON[number]())
	timed := read.EventTime(func(v number) time.Time { return time.Unix(v.N, 0) }, 0)
	return engine.Map(timed, func(v number) int64 { return v.N })
}

func underOneKey(s engine.Stream[int64]) engine.Grouped[string, int64] {
	return engine.GroupBy(s, func(int64) string { return "a" }, "k")
}

// rejectedOffsets returns the offset of each row in _rejected.
func (p *project) rejectedOffsets() (offsets []string) {
	p.t.Helper()
	for row := range strings.Lines(p.command("query", "_rejected", "--format", "csv").succeeds().out) {
		offsets = append(offsets, strings.Split(row, ",")[3])
	}
	return offsets[1:]
}

// hasRejected checks the offsets in _rejected, and that a replay has the same results.
func (p *project) hasRejected(want string) {
	p.t.Helper()
	if got := strings.Join(p.rejectedOffsets(), " "); got != want {
		p.t.Errorf("the rejected offsets are %q, want %q", got, want)
	}
	p.command("replay", "--verify").succeeds()
}

func TestRemedyForBadRecordSkipsOnlyThatRecord(t *testing.T) {
	t.Parallel()
	for _, p := range []*project{counting(t, fromFile, twoSinks), newProject(t, "p.yaml", countingInYAML)} {
		p.write("in.jsonl", events("aa")+"{broken\n"+events("b")+"{too\n"+events("a"))
		p.run().fails(batch.CodeBadRecord).follow("run").fails(batch.CodeBadRecord).follow("run").succeeds()
		p.continuesWith("a,3 b,1")
		p.hasRejected("2 4")
		if entry := p.command("ledger", "--format", "json").succeeds().out; !strings.Contains(entry, "in.jsonl-0@4") {
			t.Errorf("the ledger does not show the skipped record: %s", entry)
		}
		for _, flags := range [][]string{nil, {"--from-input"}} {
			p.command("migrate", append(flags, "--rebuild", "totals")...).succeeds()
			p.continuesWith("a,3 b,1")
		}
	}
}

func TestRemedyForBadRecordInKafka(t *testing.T) {
	t.Parallel()
	p := countingTopics(t, "")
	p.produce("t", `b"c`)
	p.command("run", "--skip-record", "2").fails(batch.CodeConfiguration).says("SOURCE/TOPIC-PARTITION@OFFSET")
	p.command("run", "--skip-record", "other/t-0@2").fails(batch.CodeConfiguration).says("no such source")
	p.run().fails(batch.CodeBadRecord).says("--skip-record events/t-0@2").follow("run").succeeds()
	p.continuesWith("a,1 b,1 c,1")
	p.hasRejected("2")
}

func TestASkipNeverChangesARecordedBatch(t *testing.T) {
	t.Parallel()
	p := countingTopics(t, twoSinks)
	p.produce("t", "bc")
	p.leaveRecorded("two")
	p.command("run", "--skip-record", "events/t-0@1").fails(batch.CodeConfiguration).follow("abandon").succeeds()

	p.exec("two", "CREATE TRIGGER refuse BEFORE INSERT ON totals BEGIN SELECT abs(-9223372036854775807 - 1); END")
	p.command("run", "--skip-record", "events/t-0@1").fails(batch.CodeConfiguration)
	p.exec("two", "DROP TRIGGER refuse")
	p.continuesWith("a,1 c,1") // the recorded batch skips it without the flag
	p.tableHolds("two", "a,1 c,1")
	p.hasRejected("1")
}

func TestRemedyForBadRecordInACombine(t *testing.T) {
	t.Parallel()
	for _, policy := range []engine.Policy{engine.Stop, engine.Skip} {
		p := projectInGo(t)
		lift := func(n int64) int64 {
			if n == 100 { // the first of the second batch
				return -1
			}
			return 1
		}
		sameSigns := agg.Combine("n", lift, func(a, b int64) int64 {
			if a*b < 0 {
				panic("different signs")
			}
			return a + b
		})
		pipeline := p.rewrite(engine.OnBadRecord(policy), engine.WithBatching(engine.Batching{MaxRecords: 100}))
		engine.Aggregate(underOneKey(numbers(pipeline, 3000)), "totals", sameSigns)
		if policy == engine.Stop {
			p.run().fails(batch.CodeBadRecord).follow("run").succeeds()
		}
		p.continuesWith("a,2999")
		p.hasRejected("100")
		pl, err := pipeline.Plan()
		p.check(err)
		if causes := fmt.Sprint(pl.Report.BatchDependent); !strings.Contains(causes, "which value is rejected") {
			t.Errorf("validate names only these causes: %s", causes)
		}
	}
}

func TestRemedyForBadRecordThatHasWaited(t *testing.T) {
	t.Parallel()
	p := projectInGo(t)
	count := func(k *engine.Keyed[string, int64, int64], n int64) error {
		if n == 3 {
			return errors.New("unlucky")
		}
		total, _ := k.Value()
		k.Set(total + 1)
		return nil
	}
	engine.UpdateInTimeOrder(underOneKey(numbers(p.rewrite(), 10)), "totals", count)
	p.run().fails(batch.CodeBadRecord).follow("run").succeeds()
	p.command("run", "--drain").succeeds()
	p.continuesWith("a,9")
	p.hasRejected("3")
}

// failingTimers is more than the lowest memory limit has room for.
const failingTimers = 70_000

func (p *project) withFailingTimers(options ...engine.PipelineOption) {
	p.t.Setenv("GOMEMLIMIT", "off") // otherwise the run would limit the heap of the whole test process
	type keyed = engine.Keyed[int64, int64, int64]
	pipeline := p.rewrite(append(options, engine.WithMemoryLimit(engine.MinMemoryLimit))...)
	const perKey = 100
	set := func(k *keyed, _ int64) error {
		for i := range int64(perKey) {
			k.SetTimer(time.Unix(failingTimers+i, 0))
		}
		return nil
	}
	fail := func(*keyed, time.Time) error { return errors.New("no such account") }
	keys := engine.GroupBy(numbers(pipeline, failingTimers/perKey), func(n int64) int64 { return n })
	engine.UpdateByKey(keys, "totals", set, engine.OnTimer(fail))
}

func TestRemedyForBadRecordsOfManyTimers(t *testing.T) {
	p := projectInGo(t)
	p.withFailingTimers()
	p.command("run", "--drain").fails(batch.CodeBadRecord).says("set OnBadRecord to Skip")
	p.withFailingTimers(engine.OnBadRecord(engine.Skip))
	p.command("run", "--drain").succeeds()
	if got := len(p.rejectedOffsets()); got != failingTimers {
		t.Errorf("%d timers are rejected", got)
	}
}

func TestRemedyForDeadLettersOfManyTimers(t *testing.T) {
	p := projectInGo(t)
	queue := engine.DeadLetters(filesink.DeadLetters(p.path("dead")))
	p.withFailingTimers(queue)
	p.command("run", "--drain").fails(batch.CodeDeadLetters).says("a count of at least 70000, without a share")
	p.withFailingTimers(queue, engine.WithDeadLimit(engine.DeadLimit{Count: failingTimers}))
	p.command("run", "--drain").succeeds()
	files, err := filepath.Glob(p.path("dead/*.jsonl"))
	p.check(err)
	got := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		p.check(err)
		got += strings.Count(string(text), "no such account")
	}
	if got != failingTimers {
		t.Errorf("%d dead letters", got)
	}
}

func TestReinjectingTheRecordOfAnUpdater(t *testing.T) {
	t.Parallel()
	p := kafkaProject{project: projectInGo(t), broker: countingTopics(t, "").broker}
	type event struct {
		K string `json:"k"`
	}
	refuse := func(refused string) {
		pipeline := p.rewrite(engine.DeadLetters(filesink.DeadLetters(p.path("dead"))))
		source := kafka.FromConfig(kafkaemitter.Config{Brokers: []string{p.broker}, Topics: []string{"u"}})
		read := engine.From(pipeline, "in", source.NoMirror(), codec.JSON[event]())
		checked := engine.TryMap(read, func(_ *engine.Batch, e event) (event, error) {
			if e.K == "d" && refused != "" {
				return e, errors.New("invalid")
			}
			return e, nil
		})
		byKey := engine.GroupBy(checked, func(e event) string { return e.K }, "k")
		engine.Aggregate(byKey, "seen", agg.Count[event]("n"))
		_, results := engine.UpdateByKey(byKey, "accounts", func(k *engine.Keyed[string, int64, string], e event) error {
			if e.K == refused {
				return errors.New("no such account")
			}
			k.Emit(e.K)
			return nil
		})
		engine.Aggregate(engine.GroupBy(results, func(k string) string { return k }, "k"), "totals", agg.Count[string]("n"))
	}
	reinjectionFails := func(text string, flags ...string) {
		t.Helper()
		o := p.command("deadletters", append(flags, "--reinject", "--yes")...).says(text)
		if o.exit == 0 {
			t.Errorf("%s succeeds", o.args)
		}
	}
	refuse("b")
	p.produce("u", "abcbd")
	p.continuesWith("a,1 c,1")
	refuse("")
	reinjectionFails("add --reread-only")
	p.continuesWith("a,1 c,1 d,1")
	p.command("deadletters", "--reinject", "--reread-only", "--yes").succeeds().
		says("a second time: seen;").says("count again in: accounts, totals\n")
	p.continuesWith("a,1 b,2 c,1 d,1")
	p.command("deadletters", "--reinject", "--reread", "--yes").succeeds()
	p.continuesWith("a,1 b,4 c,1 d,2")

	p.deleteTopic("u")
	p.createTopic("u")
	p.produce("u", "wxyz")
	reinjectionFails("cannot be reread", "--reread")
	reinjectionFails("nothing was sent", "--reread")
}

func TestRemedyForBadRecordWhoseTimestampHasNoUnit(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `pipeline: p
sources:
  in: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, at: int}}
streams:
  totals: {from: in, steps: [{set: {t: timestamp(at)}}, {group_by: [k]}, {aggregate: {n: max(unix_s(t))}}]}
`)
	p.write("in.jsonl", `{"k":"a","at":1767225600}`+"\n")
	p.run().fails(batch.CodeBadRecord).says("use timestamp_s")
	p.edit("timestamp(at)", "timestamp_s(at)")
	p.continuesWith("a,1767225600")
}

func TestTheWarningOfAnAbsentFieldKnowsItsDefault(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `
CREATE TABLE t (k text, n int DEFAULT 1, m int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
CREATE MATERIALIZED VIEW totals AS SELECT k, sum(n) + count(m) AS n FROM t GROUP BY k;`)
	p.write("in.jsonl", `{"k":"a"}`+"\n")
	p.run().succeeds().says("so it takes its DEFAULT").says("so it is null")
}
