package inputs_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// clients post numbered requests of two records each, and repeat each with its key until it is acknowledged.
type clients struct {
	t            *testing.T
	url          atomic.Pointer[string]
	begun, acked atomic.Int64
	isStopping   atomic.Bool
	running      sync.WaitGroup
}

func startClients(t *testing.T, p *e2e.Pod) *clients {
	c := &clients{t: t}
	c.aimAt(p)
	for range 4 {
		c.running.Go(func() {
			for !c.isStopping.Load() && t.Context().Err() == nil {
				c.send(c.begun.Add(1))
			}
		})
	}
	t.Cleanup(c.running.Wait)
	return c
}

func (c *clients) aimAt(p *e2e.Pod) { c.url.Store(new(sourceURL(p, "payments"))) }

func (c *clients) send(n int64) {
	body := fmt.Sprintf(`[{"id":%d,"amount":%d}, {"id":%d,"amount":0}]`, n, n, n)
	for c.t.Context().Err() == nil {
		a := post(c.t, *c.url.Load(), body, "Idempotency-Key", strconv.FormatInt(n, 10))
		time.Sleep(5 * time.Millisecond) // leaves the cores to the pipeline
		switch a.status {
		case http.StatusOK:
			c.acked.Add(1)
			return
		case 0, http.StatusServiceUnavailable:
		default:
			c.t.Errorf("request %d: %d %s", n, a.status, a.body)
			return
		}
	}
}

func (c *clients) awaitMore(j *e2e.Job) {
	want := c.acked.Load() + 20
	j.Eventually(func() bool { return c.acked.Load() >= want })
}

// finish returns the row that the view total must have.
func (c *clients) finish() string {
	c.isStopping.Store(true)
	c.running.Wait()
	n := c.acked.Load()
	return fmt.Sprintf("%d,%d", 2*n, n*(n+1)/2)
}

func TestPostsCountOnceThroughKillsAndEdits(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, payments)
	p := start(j)
	pay(p, `{"id":0}`, "Idempotency-Key", "first").is(t, 200)
	c := startClients(t, p)
	for range 3 {
		c.awaitMore(j)
		p.Kill()
		p = start(j)
		c.aimAt(p)
	}
	pay(p, `{"id":0}`, "Idempotency-Key", "first").is(t, 200, `"repeated":true`)

	j.Add("CREATE MATERIALIZED VIEW added AS SELECT count(id) AS n, sum(amount) AS amount FROM payments WHERE id > 0;")
	j.Succeeds("reload")
	c.awaitMore(j)
	j.Replace("SELECT count(id) AS n, sum(amount) AS amount FROM payments;", "SELECT count(amount) AS n, sum(amount) AS amount FROM payments;")
	j.Succeeds("reload")
	c.awaitMore(j)
	want := c.finish()
	hasNow(j, "SELECT * FROM added", want)
	hasNow(j, "SELECT * FROM total", want)
	p.Terminate(0)
	verifies(j)
}

func TestAStandbyTakesOverPostsAndKeys(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	journal := "SET connections.kafka.brokers = '" + strings.Join(b.Addrs, ",") + "'; SET ledger.kafka.lease = '3s';"
	j := e2e.SQLJob(t, journal+payments)
	leader := start(j, "--standby")
	j.AwaitRole("leader", 0)
	replica := j.Replica()
	standby := start(replica, "--standby")
	standby.AwaitReady()
	if a := pay(standby, `{"id":1}`).is(t, 503, "leader"); a.header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	c := startClients(t, leader)
	c.awaitMore(j)
	j.Succeeds("pause") // so that only the journal has the latest records
	c.awaitMore(j)
	leader.Kill()
	c.aimAt(standby)
	c.awaitMore(j)
	want := c.finish()
	pay(standby, `[{"id":1,"amount":1}, {"id":1,"amount":0}]`, "Idempotency-Key", "1").is(t, 200, `"repeated":true`)
	hasNow(replica, "SELECT * FROM total", want)
}

func TestDiscardingPostedRecordsNeedsADecision(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `SET savepoints."to" = 'saved'; SET savepoints.every = '1h';`+payments)
	p := start(j)
	pay(p, `{"id":1,"amount":1}`).is(t, 200)
	hasNow(j, "SELECT * FROM total", "1,1")
	j.Does("savepoint create", "--name", "early")
	pay(p, `[{"id":2,"amount":2}, {"id":3,"amount":4}]`, "Idempotency-Key", "later").is(t, 200)
	hasNow(j, "SELECT * FROM total", "3,7")
	j.Does("savepoint create", "--name", "late")
	j.Succeeds("pause")
	pay(p, `{"id":4,"amount":8}`, "Idempotency-Key", "waiting").is(t, 200)
	p.Kill()
	last := strconv.FormatInt(j.CommittedTxid(), 10)

	j.Tells(j.Run(2, "--start-over"), "4 records", "--discard-posted")
	j.Tells(j.Must(2, "savepoint", "restore", "early", "--replace"), "3 records", "--to-txid "+last, "--discard-posted")
	j.Must(0, "savepoint", "restore", "early", "--replace", "--to-txid", last)
	p = start(j)
	pay(p, `[{"id":2,"amount":2}, {"id":3,"amount":4}]`, "Idempotency-Key", "later").is(t, 200, `"repeated":true`)
	pay(p, `{"id":4,"amount":8}`, "Idempotency-Key", "waiting").is(t, 200, `"repeated":true`)
	hasNow(j, "SELECT * FROM total", "4,15")
	p.Terminate(0)
	verifies(j)

	j.Must(0, "savepoint", "restore", "early", "--replace", "--discard-posted")
	p = start(j)
	pay(p, `[{"id":2,"amount":20}, {"id":3,"amount":4}]`, "Idempotency-Key", "later").is(t, 200, `"repeated":false`)
	hasNow(j, "SELECT * FROM total", "3,25")
	p.Terminate(0)
	// This savepoint has as many records, but they are of the history that was given up.
	j.Tells(j.Must(2, "savepoint", "restore", "late", "--replace"), "--discard-posted")

	for _, flag := range []string{"--fresh", "--start-over"} {
		empty := j.Elsewhere()
		empty.HaltsWith(batch.CodeStoreMissing) // this leaves an empty store
		if code, _, errs := empty.Command(empty.RunArgs("--until", "caught-up", flag)...); code == 0 || !strings.Contains(errs, "--discard-posted") {
			t.Errorf("%s: exit %d\n%s", flag, code, errs)
		}
		empty.Run(0, flag, "--discard-posted")
	}
	j.Run(0, "--start-over", "--discard-posted")
	j.Holds("total", "0,")
}

func TestAReplayedStoreKeepsPostsAndKeys(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, payments)
	p := start(j)
	pay(p, `{"id":1,"amount":1}`, "Idempotency-Key", "kept").is(t, 200)
	hasNow(j, "SELECT * FROM total", "1,1")
	first := strconv.FormatInt(j.CommittedTxid(), 10)
	pay(p, `{"id":2,"amount":2}`, "Idempotency-Key", "later").is(t, 200)
	hasNow(j, "SELECT * FROM total", "2,3")
	p.Terminate(0)

	copied := j.Elsewhere()
	j.Must(0, "replay", "--into="+copied.Data, "--to", first)
	p = start(copied)
	pay(p, `{"id":1,"amount":1}`, "Idempotency-Key", "kept").is(t, 200, `"repeated":true`)
	pay(p, `{"id":2,"amount":2}`, "Idempotency-Key", "later").is(t, 200, `"repeated":false`)
	hasNow(copied, "SELECT * FROM total", "2,3")
	p.Terminate(0)
	verifies(copied)
}

func TestAChainOfTwoPipelinesIsExact(t *testing.T) {
	t.Parallel()
	second := e2e.SQLJob(t, payments)
	target, err := url.Parse(start(second).URL)
	if err != nil {
		t.Fatal(err)
	}
	// The proxy loses the first answer to each key.
	var answered sync.Map
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	proxy.ModifyResponse = func(r *http.Response) error {
		if _, isKnown := answered.LoadOrStore(r.Request.Header.Get("Idempotency-Key"), true); !isKnown {
			r.StatusCode = http.StatusBadGateway
		}
		return nil
	}
	between := httptest.NewServer(proxy)
	defer between.Close()

	first := e2e.SQLJob(t, `SET batch.max_records = 100;
CREATE TABLE input (id int, amount int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
CREATE TABLE forwarded WITH (connector = 'http', url = '`+between.URL+`/api/v1/sources/payments') AS SELECT * FROM input;
`)
	first.Put("in.jsonl", strings.Repeat(`{"id":1,"amount":3}`+"\n", 500))
	p := start(first)
	first.Await("a first batch", func(st *server.Status) bool { return st.Committed > 0 })
	p.Kill()
	first.Run(0)
	hasNow(second, "SELECT * FROM total", "500,1500")
}
