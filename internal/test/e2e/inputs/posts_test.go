package inputs_test

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/httpsource"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func TestPostedBodies(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, strings.Replace(payments, "'http'", "'http', max_request = '1KiB'", 1)+`
CREATE TABLE refunds (id int NOT NULL, amount numeric) WITH (connector = 'http', format = 'csv');
CREATE MATERIALIZED VIEW refunded AS SELECT sum(amount) AS amount FROM refunds;
`)
	p := start(j)
	pay(p, `{"id":1,"amount":1}`).is(t, 200, `"records":1`, `"repeated":false`)
	pay(p, `[{"id":2,"amount":2}, {"id":3,"amount":4}]`, "Content-Type", "application/json").is(t, 200, `"records":2`)
	pay(p, "\ufeff{\"id\":4,\"amount\":8}\r\n\r\n{\"id\":5}\r\n", "Content-Type", "application/x-ndjson").is(t, 200, `"records":2`)
	pay(p, "{\n  \"id\": 6,\n  \"amount\": 16\n}\n").is(t, 200, `"records":1`)
	pay(p, gzipped(`{"id":7,"amount":32}`), "Content-Encoding", "gzip").is(t, 200, `"records":1`)
	pay(p, "").is(t, 200, `"records":0`)
	pay(p, "[]").is(t, 200, `"records":0`)

	const good = `{"id":9,"amount":1000}` + "\n"
	pay(p, good+`{"id":"x"}`).is(t, 400, "record 2, on line 2", "id")
	pay(p, good+`{"id":9,"amou`).is(t, 400, "line 2")
	pay(p, "["+good+",").is(t, 400)
	pay(p, "\x00\x01\xff").is(t, 400)
	pay(p, gzipped(good)).is(t, 400)
	pay(p, good, "Content-Encoding", "gzip").is(t, 400, "gzip")
	pay(p, gzipped(good)[:20], "Content-Encoding", "gzip").is(t, 400)
	pay(p, good, "Content-Encoding", "br").is(t, 415)
	pay(p, "id\n9\n", "Content-Type", "text/csv").is(t, 415, "takes JSON")
	pay(p, strings.Repeat(good, 100)).is(t, 413, "max_request")
	pay(p, gzipped(strings.Repeat(good, 100)), "Content-Encoding", "gzip").is(t, 413)
	post(t, sourceURL(p, "total"), good).is(t, 404)
	hasNow(j, "SELECT * FROM total", "7,63")

	refunds := sourceURL(p, "refunds")
	post(t, refunds, "id,amount\n1,1.5\n", "Content-Type", "text/csv; charset=utf-8").is(t, 200, `"records":1`)
	post(t, refunds, "Amount;ID\r\n2,25;2\r\n\"4\";3").is(t, 200, `"records":2`)
	post(t, refunds, "id,amount\n4,8\n5,x\n").is(t, 400, "line 3")
	post(t, refunds, "id,amout\n4,8\n").is(t, 400, "amount")
	post(t, refunds, "4,8\n").is(t, 400, "header")
	post(t, refunds, "4,8\nid,amount\n5,16\n").is(t, 400, "header")
	post(t, refunds, "id,amount\n").is(t, 200, `"records":0`)
	post(t, refunds, good, "Content-Type", "application/json").is(t, 415)
	hasNow(j, "SELECT * FROM refunded", "7.75")
	p.Terminate(0)
	verifies(j)
}

func TestPostedRowsThatFailAreRejected(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `
CREATE TABLE payments (amount int, at timestamptz) WITH (connector = 'http', event_time = 'at');
CREATE MATERIALIZED VIEW daily AS
  SELECT window_start, sum(100 / amount) AS shares FROM payments, tumble(at, interval '1 day') GROUP BY window_start;
`)
	p := start(j)
	pay(p, `[{"amount":10,"at":"2026-01-01T10:00:00Z"}, {"amount":0,"at":"2026-01-01T11:00:00Z"}]`).is(t, 200)
	pay(p, `{"amount":20,"at":"2026-01-05T10:00:00Z"}`).is(t, 200)
	hasNow(j, "SELECT count(*) FROM _rejected", "1")
	pay(p, `{"amount":50,"at":"2026-01-01T12:00:00Z"}`).is(t, 200)
	hasNow(j, "SELECT kind FROM _rejected ORDER BY kind", "bad", "late")
	hasNow(j, "SELECT shares FROM daily ORDER BY window_start LIMIT 1", "10")
}

func TestAStatedPolicyAppliesToPostedRows(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, "SET on_bad_record = 'fail_view';"+payments+"CREATE MATERIALIZED VIEW shares AS SELECT sum(1 / id) AS n FROM payments;")
	p := start(j)
	pay(p, `{"id":0,"amount":1}`).is(t, 200)
	p.Kill()
	j.HaltsWith(batch.CodeBadRecord).Says("division by zero") // this policy does not cover a row that can never change
}

func TestAnEditMayAddAnOptionalColumnToPostedCSV(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, strings.Replace(payments, "'http'", "'http', format = 'csv'", 1))
	p := start(j)
	pay(p, "id,amount\n1,2\n").is(t, 200)
	hasNow(j, "SELECT * FROM total", "1,2")
	j.Replace(") WITH (connector = 'http'", ", tip int) WITH (optional_columns = 'tip', connector = 'http'")
	j.Add("CREATE MATERIALIZED VIEW tips AS SELECT count(*) AS n, sum(tip) AS tip FROM payments;")
	j.Succeeds("reload")
	pay(p, "id,amount,tip\n2,4,8\n").is(t, 200)
	hasNow(j, "SELECT * FROM tips", "2,8")
	p.Terminate(0)
	j.Must(0, "offsets", "show")
}

func TestAFullBacklogAsksToRetry(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, strings.Replace(payments, "'http'", "'http', max_backlog = '2KiB'", 1))
	p := start(j)
	p.AwaitReady()
	j.Succeeds("pause")
	pay(p, `{"id":1,"amount":1}`, "Idempotency-Key", "1").is(t, 200)
	pay(p, `{"id":2,"amount":2}`).is(t, 200)
	if a := pay(p, `{"id":3,"amount":4}`, "Idempotency-Key", "3").is(t, 429, "max_backlog"); a.header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	pay(p, `{"id":1,"amount":1}`, "Idempotency-Key", "1").is(t, 200, `"repeated":true`)
	j.Succeeds("resume")
	hasNow(j, "SELECT * FROM total", "2,3")
	pay(p, `{"id":3,"amount":4}`, "Idempotency-Key", "3").is(t, 200, `"repeated":false`)
	pay(p, `{"id":3,"amount":8}`, "Idempotency-Key", "3").is(t, 400, "another body")
	hasNow(j, "SELECT * FROM total", "3,7")
}

func TestARequestMayExceedABatch(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, "SET batch.max_records = 7;"+payments)
	p := start(j)
	pay(p, strings.Repeat(`{"id":1,"amount":2}`+"\n", 100)).is(t, 200)
	p.Kill()
	j.Run(0)
	j.Holds("total", "100,200")
	verifies(j)
}

func TestPostsAreRefusedWhereTheyCannotWork(t *testing.T) {
	t.Parallel()
	cluster := "SET connections.kafka.brokers = '127.0.0.1:1'; SET cluster.slots = 2;"
	for text, file := range map[string]string{
		"several workers":        cluster + payments,
		"cannot have the format": strings.Replace(payments, "'http'", "'http', format = 'avro'", 1),
	} {
		j := e2e.SQLJob(t, file)
		if code, out, errs := j.Command("validate"); code == 0 || !strings.Contains(out+errs, text) {
			t.Errorf("%s: exit %d\n%s%s", text, code, out, errs)
		}
	}
}

type payment struct{ ID, Amount int64 }

func TestWhoMayPostToAGoProgram(t *testing.T) {
	t.Parallel()
	p := engine.New("shop")
	all := engine.From(p, "payments", httpsource.New(), codec.JSON[payment]())
	engine.Aggregate(engine.GroupBy(all, func(payment) string { return "all" }, "of"), "total", agg.Count[payment]("n"))
	j := e2e.GoJob(t, p)
	h, err := engine.Start(t.Context(), p, engine.Options{DataDir: j.Data})
	if err != nil {
		t.Fatal(err)
	}
	serve := func(o admin.HandlerOptions) string {
		handler, err := admin.NewHandler(h, o)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		t.Cleanup(handler.Close)
		return server.URL
	}
	tokenFile := func(holder string) string {
		path := filepath.Join(t.TempDir(), holder)
		if err := os.WriteFile(path, []byte("the-token-of-the-"+holder), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const path, body = "/api/v1/sources/payments", `{"id":1,"amount":1}`

	open := serve(admin.HandlerOptions{})
	post(t, open+path, body).is(t, 200)
	post(t, open+path, `{"id":1}`).is(t, 400, "amount")
	post(t, open+path, body, "Origin", "https://other.example").is(t, 403)
	post(t, open+path, body, "Sec-Fetch-Site", "cross-site").is(t, 403)

	guarded := serve(admin.HandlerOptions{
		TokenFile: tokenFile("operator"), ReadTokenFile: tokenFile("reader"), PostTokenFile: tokenFile("poster"),
	})
	for holder, status := range map[string]int{"operator": 200, "poster": 200, "reader": 403, "stranger": 401} {
		post(t, guarded+path, body, "Authorization", "Bearer the-token-of-the-"+holder).is(t, status)
	}
	post(t, guarded+path, body).is(t, 401)
	for _, other := range []string{"/api/v1/sql?q=SELECT+1", "/api/v1/pause"} {
		post(t, guarded+other, "", "Authorization", "Bearer the-token-of-the-poster").is(t, 401)
	}
	for role, status := range map[admin.Role]int{admin.RoleOperator: 200, admin.RoleReader: 403, admin.RoleNone: 401} {
		post(t, serve(admin.HandlerOptions{Authorize: func(*http.Request) admin.Role { return role }})+path, body).is(t, status)
	}

	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.Drain()
	if err := h.Wait(); err != nil {
		t.Fatal(err)
	}
	post(t, open+path, body).is(t, 503)
	j.Holds("total", "all,4")
}
