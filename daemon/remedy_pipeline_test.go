package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// summingFile adds up the field v of the JSON lines in in.txt, one line a batch.
const summingFile = `pipeline: summing
batch: {max_records: 1}
sources:
  lines:
    file: {paths: [in.txt]}
    decode: json
    types: {v: decimal}
streams:
  counts:
    from: lines
    steps:
      - aggregate: {total: sum(v)}
`

func TestRemedyForBadRecord(t *testing.T) {
	t.Parallel()
	stopped := func(t *testing.T) (*e2e.Job, e2e.Advice) {
		j := e2e.NewJob(t, nil, summingFile)
		j.Put("in.txt", e2e.Lines(`{"v":1}`, `{"v":2`, `{"v":4}`))
		return j, j.HaltsWith(batch.CodeBadRecord)
	}
	t.Run("fixing the record", func(t *testing.T) {
		j, stop := stopped(t)
		stop.Says("the record")
		j.Put("in.txt", e2e.Lines(`{"v":1}`, `{"v":2}`, `{"v":4}`))
		j.ResumesWith("7")
	})
	t.Run("skipping it", func(t *testing.T) {
		j, stop := stopped(t)
		stop.Says("on_bad_record: skip")
		j.Replace("decode: json", "decode: json\n    on_bad_record: skip")
		j.ResumesWith("5")
	})
}

func TestRemedyForDeadLetters(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, summingFile+"dead_letters: {file: {dir: dead}, limit: {count: 1}}\n")
	j.Replace("decode: json", "decode: json\n    on_bad_record: dead_letter")
	j.Put("in.txt", e2e.Lines(`{"v":1}`, `bad`, `worse`, `{"v":4}`))
	j.HaltsWith(batch.CodeDeadLetters).Says("raise dead_letters.limit")
	j.Replace("count: 1", "count: 2")
	j.ResumesWith("5")
}

func TestRemedyForOverflow(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, summingFile)
	j.Put("in.txt", e2e.Lines(`{"v":1}`, `{"v":1e990}`, `{"v":4}`))
	stop := j.HaltsWith(batch.CodeOverflow).Says("filter out")
	j.Replace("steps:", "steps:\n      - filter: v < 1000000")
	stop.Follow("migrate")
	j.ResumesWith("5")
}

func TestRemedyForPlanChanged(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string][]string{"--rebuild counts": {"b,2"}, "--accept": {"a,1", "b,2"}} {
		t.Run(flags, func(t *testing.T) {
			j := e2e.NewJob(t, nil, e2e.CountingFile(""))
			j.Put("in.txt", "a\nb\n")
			j.Run(0)
			j.Put("in.txt", "a\nb\na\nb\n")
			j.Replace("steps:", "steps:\n      - filter: value != \"a\"")
			stop := j.HaltsWith(batch.CodePlanChanged).Says("`tridentd migrate ", flags)
			j.Tells(stop.Log, "committed txid 1\n")
			if exit, _, errs := j.Command(append([]string{"migrate"}, strings.Fields(flags)...)...); exit != 0 {
				t.Fatalf("migrate: exit %d\n%s", exit, errs)
			}
			j.ResumesWith(want...)
		})
	}
}

func TestRemedyForConfiguration(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	j.Put("in.txt", "a\n")
	j.HaltsWith(batch.CodeConfiguration, "--standby").Says("start it without --standby")
	j.ResumesWith("a,1")
}

// mappingJob counts what f makes of the records "a", "a" and "b", which it reads through wrap.
func mappingJob(t *testing.T, wrap func(emitter.Source) emitter.Source, f func(string) string) (*e2e.Job, *e2e.Brokers) {
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "a", "b")
	p := engine.New("mapping")
	mapped := engine.Map(engine.From(p, "lines", wrap(kafka.New(b.Addrs...).Topics("t")), codec.String()), f)
	engine.Aggregate(engine.GroupBy(mapped, e2e.Unchanged[string], "value"), "counts", agg.Count[string]("n"))
	return e2e.GoJob(t, p), b
}

func TestRemedyForNotDeterministic(t *testing.T) {
	t.Parallel()
	var fixed atomic.Bool
	var calls atomic.Int64
	j, _ := mappingJob(t, e2e.Unchanged, func(v string) string {
		if fixed.Load() {
			return v
		}
		return fmt.Sprint(v, calls.Add(1))
	})
	j.RunFlags = []string{"--check-determinism", "1"}
	advice := j.HaltsWith(batch.CodeNotDeterministic).Says("nothing of this batch was applied")
	j.Tells(advice.Log, "remedy_pipeline_test.go", "\nfix the function")
	fixed.Store(true)
	j.ResumesWith("a,2", "b,1")
}

func TestRemedyForUserError(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "a", "b")
	var fixed atomic.Bool
	p := engine.New("persisting")
	values := engine.From(p, "lines", kafka.New(b.Addrs...).Topics("t"), codec.String())
	engine.Aggregate(engine.GroupBy(values, e2e.Unchanged[string], "value"), "counts", agg.Count[string]("n"))
	engine.PartitionPersist(values, "unused", func(*engine.Batch, []string, *engine.KV[string, int64]) error {
		if fixed.Load() {
			return nil
		}
		return errors.New("a bug")
	})
	j := e2e.GoJob(t, p)
	j.HaltsWith(batch.CodeUserError).Says("fix the function")
	fixed.Store(true)
	j.ResumesWith("a,2", "b,1")
}

// forgetfulSource has a bug: while forgets is set, it reports partitions as new although they have a position.
type forgetfulSource struct {
	emitter.Source
	forgets *atomic.Bool
}

func (s forgetfulSource) Open(id string, framing emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	em, err := s.Source.Open(id, framing, env)
	if s.forgets.Load() {
		em = forgetfulEmitter{em}
	}
	return em, err
}

type forgetfulEmitter struct{ emitter.Emitter }

func (e forgetfulEmitter) Open(ctx context.Context, _ []batch.Position, first bool) ([]batch.Position, error) {
	return e.Emitter.Open(ctx, nil, first)
}

func TestRemedyForInternal(t *testing.T) {
	t.Parallel()
	var forgets atomic.Bool
	j, b := mappingJob(t, func(s emitter.Source) emitter.Source { return forgetfulSource{s, &forgets} }, e2e.Unchanged)
	j.Run(0)
	b.Produce("t", "b")
	forgets.Store(true)
	j.HaltsWith(batch.CodeInternal).Says("report it", "a restart resumes")
	forgets.Store(false)
	j.ResumesWith("a,2", "b,2")
}
