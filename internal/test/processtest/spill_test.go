//go:build realkafka

package processtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// These tests give three workers one batch that is far larger than its input, and kill two of them during it.

const (
	workerMemory = 128 << 20
	memoryMargin = 1.5 // how far a worker may exceed its limit
)

const largeSettings = `SET pipeline = 'NAME';
SET connections.kafka.brokers = '${BROKERS}';
SET ledger.kafka.lease = '%s';
SET cluster.slots = %d;
SET memory_limit = '%dMiB';
SET batch.interval = '200ms';
SET batch.retries.max = '1s';
SET migration.auto = true;
CREATE TABLE owners (id integer PRIMARY KEY, note text) WITH (connector = 'kafka', topics = 'NAME-owners', format = 'json');
`

const itemsTable = `CREATE TABLE items (id integer PRIMARY KEY, owner integer, note text)
  WITH (connector = 'kafka', topics = 'NAME-events', format = 'json');
`

func TestWorkersSpillAFanOut(t *testing.T) {
	l := newLargeRun(t)
	l.declare(itemsTable)
	l.declare("CREATE MATERIALIZED VIEW owned AS SELECT i.id, o.note FROM items i JOIN owners o ON i.owner = o.id;")
	l.declareSink("master", "SELECT id, note FROM owned")
	l.setOwner(1, "old")
	l.send("events", l.rows, func(id int) string { return fmt.Sprintf(`{"id":%d,"owner":1}`, id) })
	l.startWorkers()
	l.awaitInput()

	l.killDuring("master", func() { l.setOwner(1, l.padding) })
	l.checkSink("master", func(int) []string { return []string{"old", l.padding} })
	l.verify()
}

func TestWorkersSpillWindowsThatCloseAtOnce(t *testing.T) {
	l := newLargeRun(t)
	l.declare(`CREATE TABLE events (id integer, note text, at timestamptz)
  WITH (connector = 'kafka', topics = 'NAME-events', format = 'json', event_time = 'at', lateness = '0s', idle = '24h');`)
	l.declareSink("slots", "SELECT id, max(note) AS note FROM events, tumble(at, interval '1 hour') GROUP BY id, window_start")
	at := func(clock string) func(int) string {
		return func(id int) string {
			return fmt.Sprintf(`{"id":%d,"note":%q,"at":"2024-01-01T%s:00Z"}`, id, l.noteOf(id), clock)
		}
	}
	l.send("events", l.rows, at("10:30"))
	l.startWorkers()
	l.awaitInput()

	l.killDuring("slots", func() { l.send("events", partitions, at("12:30")) })
	l.checkSink("slots", l.onlyNoteOf)
	l.verify()
}

func TestWorkersSpillNewSinksOverStoredRows(t *testing.T) {
	l := newLargeRun(t)
	l.declare(itemsTable)
	l.send("events", l.rows, func(id int) string { return fmt.Sprintf(`{"id":%d,"note":%q}`, id, l.noteOf(id)) })
	l.startWorkers()
	l.awaitInput()
	l.stopWorkers()

	l.declareSink("master", "SELECT id, note FROM items")
	l.declareSink("slots", "SELECT id, note FROM items")
	l.killDuring("master", l.startWorkers)
	l.checkSink("master", l.onlyNoteOf)
	l.checkSink("slots", l.onlyNoteOf)
	l.verify()
}

// largeRun is a cluster with a pipeline in SQL. It has two million rows in a full run, and otherwise a few wide ones.
type largeRun struct {
	*cluster
	rows    int
	padding string
	text    string // of the pipeline
	sent    int64  // records, to all sources
	began   time.Time
	killed  *worker // the last one
}

func newLargeRun(t *testing.T) *largeRun {
	l := &largeRun{rows: 2_000_000, padding: strings.Repeat("p", 40), began: time.Now()}
	if testenv.Full() {
		l.cluster = newCluster(t, testenv.Kafka(t), 12, sharedLease, "")
		l.patience = 20 * time.Minute
	} else {
		t.Parallel()
		l.cluster = newCluster(t, testenv.Kafka(t), 3, sharedLease, "")
		l.rows, l.padding = 400, strings.Repeat("p", 16<<10) // at least two parts for each slot
	}
	l.file = filepath.Join(t.TempDir(), "large.sql")
	l.kafka.TopicNamed(t, l.topic("owners"), partitions, nil)
	l.declare(fmt.Sprintf(largeSettings, sharedLease, l.slots, workerMemory>>20))
	return l
}

func (l *largeRun) noteOf(id int) string       { return fmt.Sprint(l.padding, id) }
func (l *largeRun) onlyNoteOf(id int) []string { return []string{l.noteOf(id)} }

func (l *largeRun) logf(format string, args ...any) {
	l.t.Helper()
	l.t.Logf("%s: %s", time.Since(l.began).Round(time.Second), fmt.Sprintf(format, args...))
}

// declare adds statements to the pipeline's file.
func (l *largeRun) declare(statements string) {
	l.text += strings.ReplaceAll(statements, "NAME", l.name) + "\n"
	l.must(os.WriteFile(l.file, []byte(l.text), 0o644))
}

// declareSink adds a sink. It and its topic are named after its deliverer. A loaded machine needs more than the default
// timeout to send the large batch.
func (l *largeRun) declareSink(deliverer, query string) {
	l.kafka.TopicNamed(l.t, l.topic(deliverer), 1, nil)
	l.declare(fmt.Sprintf(`CREATE TABLE %s
  WITH (connector = 'kafka', topic = 'NAME-%[1]s', format = 'json', key = 'id', delivered_by = '%[1]s',
    transaction_timeout = '10m') AS %s;`, deliverer, query))
}

func (l *largeRun) send(topic string, n int, value func(i int) string) {
	sent := kgo.AbortingFirstErrPromise(l.client)
	for i := range n {
		record := &kgo.Record{Topic: l.topic(topic), Partition: int32(i % partitions), Value: []byte(value(i))}
		l.client.Produce(l.t.Context(), record, sent.Promise())
	}
	l.must(sent.Err())
	l.sent += int64(n)
}

func (l *largeRun) setOwner(id int, note string) {
	l.send("owners", 1, func(int) string { return fmt.Sprintf(`{"id":%d,"note":%q}`, id, note) })
}

// startWorkers starts as many as are missing.
func (l *largeRun) startWorkers() {
	for len(l.workers) < 3 {
		l.start()
	}
}

func (l *largeRun) stopWorkers() {
	for _, w := range l.workers {
		l.checkPeak(w)
	}
	l.stop(l.workers...)
}

// checkPeak fails only a full run. The others may be built with the race detector.
func (l *largeRun) checkPeak(w *worker) {
	peak, err := testenv.PeakMemoryOf(w.cmd.Process.Pid)
	l.must(err)
	l.logf("%s has had a peak of %d MiB, %.2f times its limit", w.name, peak>>20, float64(peak)/workerMemory)
	if testenv.Full() && peak > memoryMargin*workerMemory {
		l.t.Errorf("%s exceeds %v times its limit", w.name, memoryMargin)
	}
}

// awaitInput waits until all workers have slots, and all records are committed.
func (l *largeRun) awaitInput() {
	l.await("the input", func() error {
		master, _, err := l.settled()
		if err != nil {
			return err
		}
		st, err := l.status(master)
		var committed int64
		for _, p := range st.Partitions {
			committed += max(p.Committed, 0)
		}
		if err == nil && committed < l.sent {
			err = fmt.Errorf("%d of %d records are committed", committed, l.sent)
		}
		return err
	})
	l.logf("%d records are committed", l.sent)
}

// awaitDelivery waits until the slots have applied all committed batches, which they do after they have delivered them.
// A cluster that is stopped leaves a long delivery to its next start.
func (l *largeRun) awaitDelivery() {
	l.await("the delivery", func() error {
		master, committed, err := l.settled()
		if err != nil {
			return err
		}
		st, err := l.status(master)
		if err != nil {
			return err
		}
		for _, slot := range st.Cluster.Slots {
			if slot.Applied < committed {
				return fmt.Errorf("slot %d is at txid %d of %d", slot.Slot, slot.Applied, committed)
			}
		}
		return nil
	})
	l.logf("the slots have applied all batches")
}

// killDuring calls begin, which must cause the large batch. It kills a worker that has journaled a part of that batch,
// and then the master when it has sent some records to a sink. Workers with empty directories replace them. Once a
// later batch has committed, it stops the cluster.
func (l *largeRun) killDuring(sink string, begin func()) {
	l.setTraps(journalParts, nil)
	begin()
	l.killTrapped("standby", l.sinkRecords(sink))
	l.killTrapped("leader", nil)
	l.setOwner(2, "has no items")
	l.awaitInput()
	l.awaitDelivery()
	l.stopWorkers()
}

// setTraps sets the traps of all present and future workers, except one.
func (l *largeRun) setTraps(of series, except *worker) {
	l.trapped = of
	for _, w := range l.workers {
		if w != except {
			w.link.setTrap(of)
		}
	}
}

// killTrapped replaces a worker with a role once it is in its trap. Until then the batch cannot go on, so the next traps
// are set in time.
func (l *largeRun) killTrapped(role string, next series) {
	var victim *worker
	l.await("a trapped "+role, func() error {
		for _, victim = range l.workers {
			if !victim.link.trap.Load().sprung.Load() {
				continue
			}
			if st, err := l.status(victim); err == nil && st.Role == role {
				return nil
			}
		}
		return errors.New("there is none")
	})
	l.setTraps(next, victim)
	l.checkPeak(victim)
	l.kill(victim)
	l.killed = victim
	l.logf("%s, a %s, is killed", victim.name, role)
	l.startWorkers()
}

// checkSink requires that a sink's topic has exactly the given notes of each id, in order.
func (l *largeRun) checkSink(sink string, notesOf func(id int) []string) {
	seen := make([]int, l.rows)
	l.eachCommitted(l.topic(sink), func(r *kgo.Record) {
		var row struct {
			ID   int
			Note string
		}
		l.must(json.Unmarshal(r.Value, &row))
		if due := notesOf(row.ID)[seen[row.ID]:]; len(due) == 0 || due[0] != row.Note {
			l.t.Fatalf("sink %s has a wrong or repeated row at offset %d: %.100s", sink, r.Offset, r.Value)
		}
		seen[row.ID]++
	})
	for id, n := range seen {
		if want := len(notesOf(id)); n != want {
			l.t.Fatalf("sink %s has %d of the %d rows of id %d", sink, n, want, id)
		}
	}
	l.logf("sink %s is exact", sink)
}

// eachCommitted reads all of a topic with one partition.
func (l *largeRun) eachCommitted(topic string, take func(*kgo.Record)) {
	ctx, cancel := context.WithTimeout(l.t.Context(), l.patience)
	defer cancel()
	end := &kgo.Record{Topic: topic}
	l.must(l.client.ProduceSync(ctx, end).FirstErr())
	consumer, err := kgo.NewClient(kgo.SeedBrokers(l.kafka.Brokers()...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	l.must(err)
	defer consumer.Close()
	for ; ; l.must(ctx.Err()) {
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			if r.Offset == end.Offset {
				return
			}
			take(r)
		}
	}
}

// verify replays the ledger in one process. The killed master has the base snapshot of a migration.
func (l *largeRun) verify() {
	out := l.command("replay", "--verify", "--min-batches", "2", "--data", l.killed.dir)
	if !strings.Contains(out, "final state equal") {
		l.t.Error("the replay has not compared the final state")
	}
	l.logf("replay --verify prints:\n%s", out)
}
