package daemon_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const waitingShopFile = `SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '6s';
SET cluster.slots = 3;
SET migration.auto = true;
CREATE TABLE events (id bigint, kind text, at timestamptz)
  WITH (connector = 'kafka', topics = 't', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE offers (id bigint PRIMARY KEY, at timestamptz, seconds bigint)
  WITH (connector = 'kafka', topics = 'offers', format = 'json');
CREATE MATERIALIZED VIEW hours AS
  SELECT window_start, id % 2 AS odd, count(*) AS n FROM events, tumble(at, interval '1 hour') WHERE kind = 'order' GROUP BY 1, 2;
CREATE TABLE hourly WITH (connector = 'kafka', topic = 'hourly', format = 'json', delivered_by = 'slots') AS
  SELECT count(*) AS n FROM events, tumble(at, interval '1 hour') WHERE kind = 'payment' GROUP BY window_start;
CREATE TABLE unpaid WITH (connector = 'kafka', topic = 'unpaid', format = 'json', delivered_by = 'slots') AS
  SELECT o.id FROM (SELECT * FROM events WHERE kind = 'order') o
  LEFT JOIN (SELECT * FROM events WHERE kind = 'payment') p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '1 hour'
  WHERE p.id IS NULL;
CREATE MATERIALIZED VIEW offered AS SELECT count(*) AS n FROM offers;
`

// The first of these reads stored windows, and the second sets a timer for each row. The others are filled from the input,
// which leaves them with an open window and with rows that wait.
const viewsWithTimers = `CREATE MATERIALIZED VIEW closed AS SELECT odd, sum(n) AS n FROM hours GROUP BY 1;
CREATE MATERIALIZED VIEW open AS SELECT id FROM offers WHERE at > now() - seconds * interval '1 second';
CREATE MATERIALIZED VIEW shifts AS
  SELECT count(*) AS n FROM events, tumble(at, interval '3 hours') WHERE kind <> 'tick' GROUP BY window_start;
CREATE MATERIALIZED VIEW overdue AS
  SELECT count(*) AS n FROM (SELECT * FROM events WHERE kind = 'order') o
  LEFT JOIN (SELECT * FROM events WHERE kind = 'payment') p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '50 minutes'
  WHERE p.id IS NULL;
`

// refuseDecision keeps the ledger entry of a migration from reaching Kafka, until allow is called.
func refuseDecision(b *e2e.Brokers) (wasTried func() bool, allow func()) {
	var tried, allowed atomic.Bool
	b.Fake.ControlKey(kmsg.Produce.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		b.Fake.KeepControl()
		if allowed.Load() || !hasMigration(request.(*kmsg.ProduceRequest)) {
			return nil, nil, false
		}
		tried.Store(true)
		return nil, errors.New("the connection is closed"), true
	})
	return tried.Load, func() { allowed.Store(true) }
}

// hasMigration reports whether a request appends the ledger entry of a migration to a journal.
func hasMigration(request *kmsg.ProduceRequest) bool {
	const journalHeader = 24
	for _, topic := range request.Topics {
		for _, partition := range topic.Partitions {
			var records kmsg.RecordBatch
			var first kmsg.Record
			if records.ReadFrom(partition.Records) != nil || first.ReadFrom(records.Records) != nil || len(first.Value) < journalHeader {
				continue
			}
			compressed := first.Value[journalHeader:]
			if size, _ := s2.DecodedLen(compressed); size > 1<<20 { // another kind of record
				continue
			}
			if writes, err := s2.Decode(nil, compressed); err == nil && bytes.Contains(writes, []byte(plandiff.ActionInPlace)) {
				return true
			}
		}
	}
	return false
}

func TestWindowsTimersAndSinksSurviveTheChangesOfACluster(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	for _, topic := range []string{"t", "offers", "hourly", "unpaid"} {
		b.Topic(topic, 1)
	}
	j := e2e.SQLJob(t, "")
	define := func(views string) {
		j.Put("shop.sql", strings.Replace(waitingShopFile, "BROKERS", strings.Join(b.Addrs, ","), 1)+views)
	}
	// Each round has six orders at half past its hour, and pays the first two orders of the round before.
	rounds := 0
	round := func(p *e2e.Pod) {
		event := func(id int, kind string, minute int) string {
			return fmt.Sprintf(`{"id":%d,"kind":%q,"at":"2026-01-01T%02d:%02d:00Z"}`, id, kind, rounds, minute)
		}
		events := []string{event(10*rounds-10, "payment", 10), event(10*rounds-9, "payment", 10)}
		for i := range 6 {
			events = append(events, event(10*rounds+i, "order", 30))
		}
		b.Produce("t", append(events, event(-1, "tick", 40))...)
		var unpaid, hourly []string
		for r := range rounds {
			hourly = append(hourly, `{"n":2}`)
			for i := 2; i < 6; i++ {
				unpaid = append(unpaid, fmt.Sprintf(`{"id":%d}`, 10*r+i))
			}
		}
		for topic, want := range map[string][]string{"hourly": hourly, "unpaid": unpaid} {
			var got []string
			j.Eventually(func() bool {
				got = b.CommittedValues(topic)
				return len(got) >= len(want)
			})
			slices.Sort(want)
			if !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Fatalf("after round %d, %s has %q, want %q", rounds, topic, got, want)
			}
		}
		j.Eventually(func() bool { return len(p.Job.Rows("hours")) == 2*rounds })
		rounds++
	}
	offer := func(id int, lasts time.Duration) {
		b.Produce("offers", fmt.Sprintf(`{"id":%d,"at":%q,"seconds":%d}`, id, time.Now().Format(time.RFC3339Nano), int(lasts.Seconds())))
	}
	takeOver := func(name string) *e2e.Pod {
		p := startWorker(j, name)
		awaitOwners(p, name)
		j.Tells(p.Log.String(), "the slots have prepared the change")
		j.Lacks(p.Log.String(), gathersAll, "distributed")
		return p
	}
	define("")
	old := startWorker(j, "old")
	awaitOwners(old, "old")
	round(old)
	round(old)
	offer(1, 24*time.Hour)
	offer(2, 24*time.Hour)
	old.Job.AwaitState("offered", "2")

	// The master dies after the slots have prepared the change, and before the ledger has it.
	wasTried, allow := refuseDecision(b)
	define(viewsWithTimers)
	killed := startWorker(j, "killed")
	j.Eventually(wasTried)
	killed.Signal(syscall.SIGKILL)
	killed.Exit(e2e.Patience)
	j.Tells(killed.Log.String(), "the slots have prepared the change")
	define("")
	awaitOwners(old, "old")
	allow()
	round(old)
	offer(2, 0) // the row that was prepared for it must not return
	offer(3, 5*time.Second)
	old.Job.AwaitState("offered", "3")

	define(viewsWithTimers)
	added := takeOver("added")
	added.Job.Holds("closed", "0,6", "1,6")
	added.Job.Holds("overdue", "8")
	round(added)
	added.Job.Holds("closed", "0,9", "1,9")
	added.Job.Holds("shifts", "24")
	added.Job.AwaitState("overdue", "12")
	added.Job.AwaitState("open", "1")

	define("")
	removed := takeOver("removed")
	round(removed)
	if did := removed.Job.Migrations(); len(did) != 2 {
		t.Errorf("the migrations are %q", did)
	}
	j.Eventually(func() bool {
		code, _ := removed.Job.Verify()
		return code == 0
	})
}
