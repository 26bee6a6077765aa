//go:build realkafka

package processtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestRolloutOfACluster changes a pipeline under load in the order of the chart, which starts one new worker and stops
// an old one when all new ones are ready. Totals and sinks must stay exact.
func TestRolloutOfACluster(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts nine workers; set %s=1", testenv.FullVar)
	}
	k := testenv.Kafka(t)
	c := newCluster(t, k, 6, sharedLease, shop)
	k.TopicNamed(t, c.topic("closed"), 1, nil)
	k.TopicNamed(t, c.topic("matched"), 1, nil)
	finishLoad := c.startLoad()
	for range 3 {
		c.start("--on-stop=hold")
	}
	c.awaitProgress()

	t.Log("a compatible change")
	c.edit("retention: 1m", "retention: 2m")
	c.replaceWorkers(false)

	t.Log("a declared migration")
	c.edit("{n: count(), total: sum(amount)}\n  windows:", "{n: count(), total: sum(amount), first: min(id)}\n  windows:")
	c.edit("streams:\n", "migration: {name: first, rebuild: totals}\nstreams:\n")
	c.replaceWorkers(true)

	events := finishLoad()
	master := c.awaitIdle()
	c.checkAnswers(master, []totals{c.query(master, events)})
	c.stopAndCheckSinks(events)
}

func TestAMasterWritesTheRowsOfAPacedSinkBeforeItYields(t *testing.T) {
	dir := t.TempDir()
	archive := fmt.Sprintf("sinks: {archive: {from: events, fields: [id], file: {dir: %q, commit_every: 1h}}}\n", dir)
	c := newCluster(t, testenv.Kafka(t), 2, sharedLease,
		"streams: {totals: {from: events, steps: [{group_by: [user]}, {aggregate: {n: count()}}]}}\n"+archive)
	old := c.start("--on-stop=hold")
	c.must(c.produce(t.Context(), 0, 100))
	c.await("rows that wait", func() error {
		st, err := c.status(old)
		if err == nil && (len(st.Sinks) != 1 || st.Sinks[0].Waiting != 100) {
			err = fmt.Errorf("the sinks are %+v", st.Sinks)
		}
		return err
	})
	c.edit(archive, "")
	next := c.start("--on-stop=hold")
	c.await("the next version", func() error {
		st, err := c.status(next)
		if err == nil && (st.Role != "leader" || !st.Ready) {
			err = fmt.Errorf("it is %s: %q", st.Role, st.Reasons)
		}
		return err
	})
	files, err := filepath.Glob(filepath.Join(dir, "archive-*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("files %q: %v", files, err)
	}
	text, err := os.ReadFile(files[0])
	if rows := strings.Count(string(text), "\n"); err != nil || rows != 100 {
		t.Errorf("%d rows: %v", rows, err)
	}
}

// replaceWorkers rolls out the pipeline's file. It stops the master first. Each step must leave the slots spread.
// If the file migrates the store, an old worker may exit with plan_changed, because its pipeline no longer fits.
func (c *cluster) replaceWorkers(migrates bool) {
	c.t.Helper()
	master := c.awaitProgress()
	old := slices.DeleteFunc(slices.Clone(c.workers), func(w *worker) bool { return w == master })
	var started []*worker
	for _, leaving := range slices.Insert(old, 0, master) {
		started = append(started, c.start("--on-stop=hold"))
		c.await("the new workers", func() (failed error) {
			for _, w := range started {
				st, err := c.status(w)
				if err == nil && !st.Ready {
					err = fmt.Errorf("%s is not ready: %q", w.name, st.Reasons)
				}
				failed = errors.Join(failed, err)
			}
			return failed
		})
		c.await("slots on several workers", func() error {
			st, err := c.status(started[0])
			if err != nil {
				return err
			}
			owners := map[string]bool{}
			for _, s := range st.Cluster.Slots {
				owners[s.Worker] = true
			}
			if owners[""] || len(owners) < 2 {
				return fmt.Errorf("the slots are %+v", st.Cluster.Slots)
			}
			return nil
		})
		c.must(leaving.cmd.Process.Signal(syscall.SIGTERM))
		code := c.exitOf(leaving)
		outdated := migrates && code == 4 && strings.Contains(leaving.output(), "[code=plan_changed]")
		if code != 0 && !outdated {
			c.t.Fatalf("%s exits with status %d:\n%s", leaving.name, code, leaving.tail())
		}
	}
	c.awaitProgress()
}
