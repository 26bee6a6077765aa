package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const editedWords = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
savepoints: {to: "PLACE"}
cluster: {slots: 3}
sources: {in: {kafka: {topics: [t]}, decode: string}}
streams:
`

func TestDeclaredChangesInYAMLLeaveTheRowsInTheSlots(t *testing.T) {
	t.Parallel()
	const (
		counts   = "  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}"
		withoutB = `  counts: {from: in, steps: [{filter: value != "b"}, {group_by: value}, {aggregate: {n: count()}}]}`
		words    = "  words: {from: counts, steps: [{aggregate: {distinct: count(), all: sum(n)}}]}"
		frequent = "  words: {from: counts, steps: [{filter: n > 2}, {aggregate: {distinct: count(), all: sum(n)}}]}"
	)
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "c", "a")
	head := strings.Replace(editedWords, "PLACE", "file://"+t.TempDir(), 1)
	j := e2e.NewJob(t, b, head+counts+"\n")
	worker := startWorker(j, "w0")
	worker.AwaitRows("a,2", "b,1", "c,1")

	// An "a" and a "b" follow each edit.
	for i, edit := range []struct {
		streams, decision string
		counts, words     string
	}{
		{e2e.Lines(counts, words), "backfill: words", "a,3 b,2 c,1", "3,6"},
		{e2e.Lines(counts, frequent), "rebuild: words", "a,4 b,3 c,1", "2,7"},
		{e2e.Lines(withoutB, frequent), "accept: true", "a,5 b,3 c,1", "2,8"},
		{e2e.Lines(counts), "drop: words, start_empty: counts", "a,1 b,1", ""},
		{e2e.Lines(counts, words), "backfill: words", "a,2 b,2", "2,4"},
	} {
		j.Rewrite(b, head+edit.streams+fmt.Sprintf("migration: {name: m%d, %s}\n", i, edit.decision))
		name := fmt.Sprint("w", i+1)
		worker = startWorker(j, name)
		awaitOwners(worker, name)
		b.Produce("t", "a", "b")
		worker.AwaitRows(strings.Fields(edit.counts)...)
		if edit.words != "" {
			worker.Job.Holds("words", edit.words)
		}
		j.Tells(worker.Log.String(), "the slots have prepared the change", "holds the pipeline as it was")
		j.Lacks(worker.Log.String(), gathersAll, "distributed")
	}

	// The savepoint of the last migration has the rows of all slots.
	worker.Terminate(0)
	all := worker.Job.Does("savepoint list", "--format", "csv")
	names := regexp.MustCompile(`migration-txid-[^,]+`).FindAllString(all, -1)
	if len(names) != 5 {
		t.Fatalf("the savepoints are\n%s", all)
	}
	oneProcess := strings.NewReplacer("cluster: {slots: 3}\n", "", "ledger: {kafka: {lease: 60s}}\n", "")
	alone := e2e.NewJob(t, b, oneProcess.Replace(head)+counts+"\n")
	alone.Must(0, "savepoint", "restore", slices.Max(names))
	alone.Holds("counts", "a,1", "b,1")
}

func TestAChangeWhoseSavepointFailsLeavesTheRowsInTheSlots(t *testing.T) {
	t.Parallel()
	const counts = "  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}"
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "a")
	withPlace := func(dir string) string { return strings.Replace(editedWords, "PLACE", "file://"+dir, 1) }
	j := e2e.NewJob(t, b, withPlace(t.TempDir())+e2e.Lines(counts))
	old := startWorker(j, "old")
	old.AwaitRows("a,2", "b,1")

	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j.Rewrite(b, withPlace(filepath.Join(file, "dir"))+e2e.Lines(counts, "migration: {name: reset, start_empty: counts}"))
	refused := startWorker(j, "refused")
	refused.AwaitStop(batch.CodeConfiguration)
	j.Lacks(refused.Log.String(), gathersAll) // the old version would have to distribute them again
	b.Produce("t", "b")
	old.AwaitRows("a,2", "b,2")
}

func TestAStateIsAddedInGoWhileTheRowsStayInTheSlots(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "a")
	j := e2e.NewJob(t, nil, "pipeline: words\n")
	type count = engine.Result[string, int64]
	var log e2e.LockedBuffer
	start := func(added bool, options ...engine.PipelineOption) *engine.Handle {
		k := kafka.New(b.Addrs...)
		options = append(options, engine.WithLedger(engine.Ledger{In: k.Journal()}), engine.WithCluster(engine.Cluster{Slots: 3}))
		p := engine.New("words", options...)
		words := engine.GroupBy(engine.From(p, "in", k.Topics("t"), codec.String()), e2e.Unchanged[string], "word")
		counts := engine.Aggregate(words, "counts", agg.Count[string]("n"))
		if added {
			byN := engine.GroupRows(engine.FromState[int64](counts), func(c count) int64 { return c.Value }, "n")
			engine.AggregateRows(byN, "histogram", engine.Count[count]("words"))
		}
		h, err := engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			h.Drain()
			_ = h.Wait() // the first version ends with plan_changed
		})
		return h
	}
	has := func(h *engine.Handle, want string) func() bool {
		return func() bool {
			rows, _, err := engine.ReadState[int64, int64](t.Context(), h, "histogram")
			return err == nil && fmt.Sprint(rows) == want
		}
	}
	first := start(false)
	j.Eventually(func() bool {
		rows, _, _ := engine.ReadState[string, int64](t.Context(), first, "counts")
		return rows["a"] == 2
	})

	next := start(true, engine.WithMigration(engine.Migration{Name: "add", Backfill: []string{"histogram"}}))
	j.Eventually(has(next, "map[1:1 2:1]"))
	b.Produce("t", "b")
	j.Eventually(has(next, "map[2:2]"))
	j.Tells(log.String(), "the slots have prepared the change")
	j.Lacks(log.String(), gathersAll)
}

// Only the rows show that a state which returns to the pipeline has another type.
func TestAClusterChecksTheStoredValuesOfAStateThatReturns(t *testing.T) {
	t.Parallel()
	const (
		counts  = "  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}"
		refusal = "has another type than its stored values"
	)
	meanOf := func(argument string) string {
		return "  total: {from: in, steps: [{group_by: value}, {aggregate: {n: avg(" + argument + ")}}]}"
	}
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	head := strings.Replace(editedWords, "PLACE", "file://"+t.TempDir(), 1)
	j := e2e.NewJob(t, b, head+e2e.Lines(counts, meanOf("1")))
	for _, streams := range []string{e2e.Lines(counts, meanOf("1")), e2e.Lines(counts)} {
		j.Rewrite(b, head+streams)
		b.Produce("t", "a")
		j.Run(0)
	}

	j.Rewrite(b, head+e2e.Lines(counts, meanOf("1.5"), "migration: {name: return, accept: true, accept_loss: total}"))
	j.Tells(j.ExitsWith(3, "migrate", "--dry-run"), refusal)
	refused := startWorker(j, "refused")
	refused.AwaitStop(batch.CodePlanChanged)
	j.Tells(refused.Log.String(), refusal)
	j.Lacks(refused.Log.String(), gathersAll) // that could not change the answer
}

func TestAStateReturnsThatWasRemovedBeforeTheMoveToACluster(t *testing.T) {
	t.Parallel()
	const (
		counts = "  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}"
		other  = "  other: {from: in, steps: [{aggregate: {n: count()}}]}"
	)
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	head := strings.Replace(editedWords, "PLACE", "file://"+t.TempDir(), 1)
	alone := strings.Replace(head, "cluster: {slots: 3}\n", "", 1)
	j := e2e.NewJob(t, b, alone+e2e.Lines(counts, other))
	for _, text := range []string{
		alone + e2e.Lines(counts, other),
		head + e2e.Lines(other),
		head + e2e.Lines(counts, other, "migration: {name: return, accept: true, accept_loss: counts}"),
	} {
		j.Rewrite(b, text)
		b.Produce("t", "a")
		j.Run(0)
	}
	j.Holds("counts", "a,2")
	j.Holds("other", "3")
}
