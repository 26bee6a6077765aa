//go:build realsql

package delivery_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/httpsink"
)

// busyHour returns a record for each key, spread over an hour that begins at a minute.
func busyHour(keys []string, begin int) (records []string) {
	for i, key := range keys {
		records = append(records, timedRecord(key, begin+60*i/len(keys)))
	}
	return records
}

// quietMinutes returns one record for each of 65 minutes.
func quietMinutes(begin int) (records []string) {
	for i := range 65 {
		records = append(records, timedRecord("quiet", begin+i))
	}
	return records
}

// timedTable declares a table that reads the files whose names begin with its own.
func timedTable(name, lateness string) string {
	return fmt.Sprintf(`CREATE TABLE %[1]s (k text, at timestamptz) WITH (connector = 'file', paths = '%[1]s*.jsonl',
	order = 'name', format = 'json', event_time = 'at', lateness = '%s');`, name, lateness)
}

// A few records release all the rows that an earlier run has left waiting.
func TestQuietMinutesAfterABusyHourReachASlowService(t *testing.T) {
	for name, c := range map[string]struct{ lateness, query string }{
		"sessions": {"0s", `SELECT k, count(*) AS n FROM (
			SELECT k, session_start(at, interval '1 hour') OVER (PARTITION BY k) AS began FROM items) s
			WHERE k <> 'quiet' GROUP BY k, began`},
		"windows": {"1h", `SELECT k, count(*) AS n FROM items, tumble(at, interval '1 minute')
			WHERE k <> 'quiet' GROUP BY window_start, k`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSlowService(t)
			hook := fmt.Sprintf("CREATE TABLE hook WITH (connector = 'http', url = '%s') AS %s;", s.url, c.query)
			j := e2e.SQLJob(t, timedTable("items", c.lateness)+hook)
			j.Put("items1.jsonl", e2e.Lines(busyHour(slowKeys(), 0)...))
			j.Run(0)
			if n := len(s.taken()); n > 0 {
				t.Fatalf("%d rows have not waited", n)
			}
			j.Put("items2.jsonl", e2e.Lines(quietMinutes(60)...))
			drainWithAKill(t, untilCaughtUp(j), slowDestination{arrived: s.passed.Load, keys: s.taken})
		})
	}
}

// The paid orders have no output, which says nothing about that of the unpaid ones.
func TestUnpaidOrdersAfterPaidOnesReachASlowService(t *testing.T) {
	t.Parallel()
	const hook = `CREATE TABLE hook WITH (connector = 'http', url = '%s') AS
	SELECT k FROM orders o WHERE k <> 'quiet' AND NOT EXISTS (
		SELECT FROM payments p WHERE p.k = o.k AND p.at BETWEEN o.at AND o.at + interval '1 hour');`
	s := newSlowService(t)
	j := e2e.SQLJob(t, timedTable("orders", "0s")+timedTable("payments", "0s")+fmt.Sprintf(hook, s.url))
	unpaid := slowKeys()
	paid := make([]string, len(unpaid)/2)
	for i := range paid {
		paid[i] = fmt.Sprint("paid-", i)
	}
	j.Put("orders1.jsonl", e2e.Lines(busyHour(paid, 0)...))
	j.Put("payments1.jsonl", e2e.Lines(busyHour(paid, 0)...))
	j.Run(0)
	j.Put("orders2.jsonl", e2e.Lines(append(busyHour(unpaid, 60), quietMinutes(120)...)...))
	j.Put("payments2.jsonl", e2e.Lines(quietMinutes(120)...))
	drainWithAKill(t, untilCaughtUp(j), slowDestination{arrived: s.passed.Load, keys: s.taken})
}

// A new process that began the batch again would often choose the same requests, so this test looks at the first one.
func TestASuccessorContinuesWithTheInterruptedRequest(t *testing.T) {
	const pipeline = `pipeline: slow
connections: {kafka: {brokers: BROKERS}}
sources: {in: {kafka: {topics: [t]}, decode: json, types: {k: string}}}
sinks: {out: {from: in, http: {url: %q}}}
`
	for _, successor := range []string{"restart", "standby", "cluster"} {
		t.Run(successor, func(t *testing.T) {
			if successor == "cluster" && !testenv.Full() {
				t.Skip("it waits for the lease of a killed worker, and is part of scripts/test --full")
			}
			t.Parallel()
			s := newSlowService(t)
			keys := make(chan string, 2)
			text := fmt.Sprintf(pipeline, hangingAtTheSecondRequest(t, s, keys))
			switch successor {
			case "standby":
				text += fmt.Sprintf("ledger: {postgres: {url: %q, lease: 2s}}\n", newTables(t, "postgres").url)
			case "cluster":
				text += "cluster: {slots: 2}\n"
			}
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Produce("t", slowRecords()...)
			j := e2e.NewJob(t, b, text)
			p := untilCaughtUp(j)()
			j.Eventually(func() bool { return len(keys) > 0 })
			_ = p.Cmd.Process.Kill() // if it has ended, the next run shows why
			<-p.Done
			if successor != "restart" {
				j = j.Elsewhere()
			}
			rows, perRow := slowLoad()
			p = untilCaughtUp(j)()
			if code := p.Exit(2*e2e.Patience + 10*time.Duration(rows)*perRow); code != 0 {
				t.Fatalf("exit %d\n%s", code, p.Log.String())
			}
			if got := s.taken(); !slices.Equal(got, slowKeys()) {
				t.Fatalf("the service has %d of %d rows", len(got), rows)
			}
			if interrupted, next := <-keys, <-keys; next != interrupted {
				t.Errorf("the request %s was interrupted, and the next one is %s", interrupted, next)
			}
		})
	}
}

// hangingAtTheSecondRequest returns the URL of a gateway to a service. It never answers the second request, and sends
// the idempotency keys of that and the next one to keys.
func hangingAtTheSecondRequest(t *testing.T, s *slowService, keys chan<- string) string {
	var requests atomic.Int64
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := requests.Add(1)
		s.ServeHTTP(w, r)
		if n == 2 || n == 3 {
			keys <- r.Header.Get(httpsink.KeyHeader)
		}
		if n == 2 {
			<-r.Context().Done()
		}
	}))
	t.Cleanup(gateway.Close)
	return gateway.URL
}
