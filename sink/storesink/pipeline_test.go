package storesink_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/storesink"
)

// errCrash ends a run before its batch has committed locally.
var errCrash = batch.NewError(batch.Permanent, batch.CodeInternal, "", errors.New("crash"), "")

type result struct {
	ID    string
	Cents int64
}

// job charges a fee for each line of a file, in batches of two.
type job struct {
	t           *testing.T
	input, data string
	fee         int64
	store       *memory[result]
}

func newJob(t *testing.T) *job {
	return &job{t: t, input: filepath.Join(t.TempDir(), "in.txt"), data: t.TempDir(), fee: 1, store: new(memory[result])}
}

// extend makes the input n lines long, and returns the results that they have with the current fee.
func (j *job) extend(n int) (results []result) {
	var text strings.Builder
	for i := range n {
		text.WriteString(strconv.Itoa(i) + "\n")
		results = append(results, result{strconv.Itoa(i), j.fee})
	}
	check(j.t, os.WriteFile(j.input, []byte(text.String()), 0o600))
	return results
}

func (j *job) pipeline() *engine.Pipeline {
	batching := engine.Batching{MaxRecords: 2, RetryMin: time.Millisecond, RetryMax: time.Millisecond}
	p := engine.New("fees", engine.WithBatching(batching))
	ids := engine.From(p, "ids", file.Paths(j.input), codec.String())
	results := engine.Map(ids, func(id string) result { return result{id, j.fee} })
	engine.To(results, "results", storesink.New("memory", j.store))
	return p
}

func (j *job) run() error {
	return engine.Run(j.t.Context(), j.pipeline(), engine.Options{DataDir: j.data, UntilCaughtUp: true})
}

func (j *job) command(args ...string) {
	j.t.Helper()
	var out strings.Builder
	if status := cli.Execute(j.t.Context(), append(args, "--data", j.data), &out, &out, j.pipeline()); status != 0 {
		j.t.Fatalf("%s: exit status %d\n%s", args, status, &out)
	}
}

func TestPipelineWithCrashesAndLostMessages(t *testing.T) {
	j := newJob(t)
	want := j.extend(60)
	random := rand.New(rand.NewPCG(1, 2))
	j.store.onWrite = func(b storesink.Batch[result]) error {
		switch random.IntN(8) {
		case 0:
			return errCrash
		case 1:
			return errors.Join(j.store.apply(b), errCrash)
		case 2:
			return errLost
		case 3:
			return errors.Join(j.store.apply(b), errLost)
		}
		return j.store.apply(b)
	}
	crashes := 0
	for err := j.run(); err != nil; err = j.run() {
		stopsWith(t, err, batch.CodeInternal, "crash")
		holds(t, j.store, want[:len(j.store.values)]...)
		crashes++
	}
	if crashes < 10 {
		t.Errorf("only %d runs have crashed", crashes)
	}
	holds(t, j.store, want...)
	j.command("replay", "--verify")
}

func TestSecondLeaderFencesTheFirst(t *testing.T) {
	first := newJob(t)
	first.extend(2)
	check(t, first.run())
	second := *first
	second.data = t.TempDir()
	check(t, os.CopyFS(second.data, os.DirFS(first.data)))

	want := first.extend(8)
	first.store.afterClaim(func(b storesink.Batch[result]) error {
		if err := second.run(); err != nil {
			t.Error(err)
		}
		return first.store.apply(b)
	})
	stopsWith(t, first.run(), batch.CodeDeposed, "sink results")
	holds(t, first.store, want...)
}

func TestStartingOver(t *testing.T) {
	j := newJob(t)
	want := j.extend(4)
	check(t, j.run())
	j.data = t.TempDir()
	stopsWith(t, j.run(), batch.CodeSinkAhead, "sink results")
	holds(t, j.store, want...)
	j.command("run", "--fresh", "--until", "caught-up", "--listen", "off")
	holds(t, j.store, slices.Concat(want, want)...)

	j.store = new(memory[result])
	stopsWith(t, j.run(), batch.CodeSinkBehind, "sink results")
}

func TestKeepOutput(t *testing.T) {
	j := newJob(t)
	delivered := j.extend(2)
	j.store.afterClaim(func(b storesink.Batch[result]) error { return errors.Join(j.store.apply(b), errCrash) })
	stopsWith(t, j.run(), batch.CodeInternal, "crash")

	j.fee = 5
	later := j.extend(4)[2:]
	stopsWith(t, j.run(), batch.CodeSinkDiffers, "admin.KeepOutput")
	_, err := admin.KeepOutput(t.Context(), admin.Target{Pipeline: j.pipeline(), DataDir: j.data}, admin.KeepOptions{})
	check(t, err)
	check(t, j.run())
	holds(t, j.store, slices.Concat(delivered, later)...)
	j.command("replay", "--verify")
}

func TestRefusedBatchCanBeAbandoned(t *testing.T) {
	j := newJob(t)
	j.extend(4)
	j.store.afterClaim(func(storesink.Batch[result]) error {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New("the fee is too low"), "")
	})
	stopsWith(t, j.run(), batch.CodeBadRecord, "Abandon")
	j.command("abandon")
	j.fee = 5
	check(t, j.run())
	holds(t, j.store, j.extend(4)...)
}

func TestInvalidTargetsFailValidation(t *testing.T) {
	type hidden struct{ ID, cents int }
	p := engine.New("invalid")
	ids := engine.From(p, "ids", file.Paths("in.txt"), codec.String())
	engine.To(engine.Map(ids, func(string) hidden { return hidden{} }), "out", storesink.New("m", new(memory[hidden])))
	other := engine.New("other")
	ids = engine.From(other, "ids", file.Paths("in.txt"), codec.String())
	engine.Aggregate(engine.GroupBy(ids, strings.ToLower), "counts", agg.Count[string]("n"))
	engine.WriteThrough(other, "counts", storesink.NewState("none", nil))
	err := errors.Join(p.Validate(), other.Validate())
	for _, want := range []string{"sink out", "cents", "pipeline_test.go", "description is missing"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

type unreachableTable struct{ storesink.Table }

func (unreachableTable) Progress(context.Context, string) (string, error) { return "", errLost }

func TestDoctorReadsTheProgress(t *testing.T) {
	j := newJob(t)
	j.extend(4)
	check(t, j.run())
	p := j.pipeline()
	more := engine.From(p, "more", file.Paths(j.input), codec.String())
	engine.Aggregate(engine.GroupBy(more, strings.ToLower), "counts", agg.Count[string]("n"))
	engine.WriteThrough(p, "counts", storesink.NewState("table", unreachableTable{}))

	var out strings.Builder
	status := cli.Execute(t.Context(), []string{"doctor", "--data", j.data}, &out, &out, p)
	for _, want := range []string{"holds the output up to txid 2", "state counts", errLost.Error()} {
		if status == 0 || !strings.Contains(out.String(), want) {
			t.Errorf("exit status %d, want a failure with %q\n%s", status, want, &out)
		}
	}
}

func TestUpdatingStream(t *testing.T) {
	type count = engine.Result[int, int64]
	j := newJob(t)
	j.extend(13)
	store := new(memory[engine.Change[count]])
	p := engine.New("lengths", engine.WithBatching(engine.Batching{MaxRecords: 8}))
	ids := engine.From(p, "ids", file.Paths(j.input), codec.String())
	byLength := engine.GroupBy(ids, func(id string) int { return len(id) })
	counts := engine.FromState[int64](engine.Aggregate(byLength, "counts", agg.Count[string]("n")))
	engine.To(engine.Upserts(counts, "rows", func(c count) int { return c.Key }), "out", storesink.New("memory", store))
	check(t, engine.Run(t.Context(), p, engine.Options{DataDir: j.data, UntilCaughtUp: true}))

	latest := map[int]int64{}
	for _, change := range store.values {
		latest[change.Row.Key] = change.Row.Value
	}
	if want := map[int]int64{1: 10, 2: 3}; !maps.Equal(latest, want) {
		t.Errorf("the counts are %v, want %v", latest, want)
	}
}

func TestBatchLargerThanTheMemoryLimit(t *testing.T) {
	const (
		limit = engine.MinMemoryLimit
		size  = 8 << 10
		count = 2 * limit / size
	)
	j := newJob(t)
	j.extend(1)
	id := strings.Repeat("x", size)
	p := engine.New("large", engine.WithMemoryLimit(limit))
	results := engine.FlatMap(engine.From(p, "in", file.Paths(j.input), codec.String()), func(string) (all []result) {
		for i := range int64(count) {
			all = append(all, result{id, i})
		}
		return all
	})
	engine.To(results, "results", storesink.New("memory", j.store))

	var received int64
	var peak uint64
	j.store.afterClaim(func(b storesink.Batch[result]) error {
		for v, err := range b.Values {
			if err != nil || v != (result{id, received}) {
				t.Errorf("value %d has the number %d: %v", received, v.Cents, err)
				return errCrash
			}
			received++
			if received%(count/4) == 0 {
				peak = max(peak, liveHeap())
			}
		}
		return nil
	})
	check(t, engine.Run(t.Context(), p, engine.Options{DataDir: j.data, UntilCaughtUp: true}))
	t.Logf("the live heap has reached %d MiB", peak>>20)
	if received != count || peak > limit {
		t.Errorf("one write got %d values with a heap of %d bytes, want %d within %d", received, peak, count, limit)
	}
}

func liveHeap() uint64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}
