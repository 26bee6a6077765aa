//go:build realkafka

package processtest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const totalsOnly = `streams:
  totals:
    from: events
    steps:
      - group_by: [user]
      - aggregate: {n: count(), total: sum(amount)}
`

// exitStopped is the exit status after an error that a restart does not fix.
const exitStopped = 4

// requireStop waits until a worker exits, and checks its status and its message. It returns that worker.
func (c *cluster) requireStop(want ...string) *worker {
	c.t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		i := slices.IndexFunc(c.workers, func(w *worker) bool { return !w.running() })
		if i < 0 {
			continue
		}
		w := c.workers[i]
		code, text := c.exitOf(w), w.tail()
		if code != exitStopped || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(text, s) }) {
			c.t.Fatalf("%s exits with status %d, want %d and %q:\n%s", w.name, code, exitStopped, want, text)
		}
		return w
	}
	c.t.Fatalf("no worker has stopped within %s", patience)
	return nil
}

// abandon kills the remaining workers, which may be stopping too.
func (c *cluster) abandon() {
	for _, w := range slices.Clone(c.workers) {
		w.cmd.Process.Kill()
		c.exitOf(w)
	}
}

// edit changes the pipeline's file.
func (c *cluster) edit(from, to string) {
	text, err := os.ReadFile(c.file)
	c.must(err)
	if !strings.Contains(string(text), from) {
		c.t.Fatalf("no %q in the pipeline", from)
	}
	c.must(os.WriteFile(c.file, []byte(strings.Replace(string(text), from, to, 1)), 0o644))
}

// counting returns a cluster that has counted 200 events, in at least two batches. No consumer group holds its offsets,
// so only its own topics show that it has run.
func counting(t *testing.T, workers int, lease time.Duration) *cluster {
	c := newCluster(t, testenv.Kafka(t), 2, lease, totalsOnly)
	c.edit("-events]", `-events], group: "off"`)
	c.must(c.produce(t.Context(), 0, 100))
	for range workers {
		c.start()
	}
	master := c.awaitIdle()
	c.must(c.produce(t.Context(), 100, 200))
	c.query(master, 200)
	return c
}

func TestImpureFunctionStopsTheCluster(t *testing.T) {
	t.Parallel()
	body := strings.Replace(totalsOnly, "      - group_by", "      - set: {amount: impure(id)}\n      - group_by", 1)
	c := newCluster(t, testenv.Kafka(t), 2, sharedLease, body)
	c.start("--check-determinism", "1")
	c.start("--check-determinism", "1")
	c.await("two workers", func() error {
		_, _, err := c.settled()
		return err
	})
	c.must(c.produce(t.Context(), 0, 100))
	c.requireStop(string(batch.CodeNotDeterministic))
	c.abandon()
}

func TestLostTopicStopsTheCluster(t *testing.T) {
	t.Parallel()
	remove := func(c *cluster, topic string) { testenv.DeleteTopic(c.t, c.client, topic) }
	truncate := func(c *cluster, topic string) {
		admin := kadm.NewClient(c.client)
		ends, err := admin.ListEndOffsets(c.t.Context(), topic)
		c.must(err)
		var before kadm.Offsets
		before.AddOffset(topic, 0, ends[topic][0].Offset, -1)
		deleted, err := admin.DeleteRecords(c.t.Context(), before)
		c.must(err)
		c.must(deleted.Error())
	}
	for name, test := range map[string]struct {
		damage        func(*cluster, string)
		ledger, after bool // which topic is damaged, and whether that happens after the workers have stopped
	}{
		"slots deleted while running":    {damage: remove},
		"ledger deleted while running":   {damage: remove, ledger: true},
		"slots deleted while stopped":    {damage: remove, after: true},
		"ledger deleted while stopped":   {damage: remove, ledger: true, after: true},
		"slots truncated while stopped":  {damage: truncate, after: true},
		"ledger truncated while stopped": {damage: truncate, ledger: true, after: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			workers := 2
			if test.after {
				workers = 1
			}
			c := counting(t, workers, sharedLease)
			ledger, topic, _ := c.internalTopics()
			if test.ledger {
				topic = ledger
			}
			if test.after {
				c.stop(c.workers...)
			}
			test.damage(c, topic)
			c.must(c.produce(t.Context(), 200, 300))
			if test.after {
				c.start()
			}
			c.requireStop(string(batch.CodeStoreDamaged), "savepoint")
			c.abandon()
		})
	}
}

func TestWorkerWithAnIncompatiblePlanExitsWithoutASlot(t *testing.T) {
	t.Parallel()
	c := counting(t, 1, time.Minute) // so that the running worker keeps its group through a stall
	c.edit("lease: "+time.Minute.String(), "lease: "+sharedLease.String())
	c.edit("sum(amount)", "sum(amount + 1)")
	stranger := c.start()
	if w := c.requireStop(string(batch.CodePlanChanged)); w != stranger {
		t.Fatalf("%s has stopped instead of %s", w.name, stranger.name)
	}
	if strings.Contains(stranger.output(), "slot=") {
		t.Errorf("it has owned a slot:\n%s", stranger.output())
	}
	c.must(c.produce(t.Context(), 200, 300))
	master := c.awaitIdle()
	c.checkAnswers(master, []totals{c.query(master, 300)})
}

func TestAllWorkersShutDownAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, testenv.Kafka(t), 3, sharedLease, totalsOnly)
	finish := c.startLoad()
	for range 3 {
		c.start()
	}
	c.awaitProgress()
	began := time.Now()
	c.stop(c.workers...)
	t.Logf("the workers have stopped after %s", time.Since(began))
	n := finish()
	c.start()
	master := c.awaitIdle()
	c.checkAnswers(master, []totals{c.query(master, n)})
}
