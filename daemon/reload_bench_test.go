package daemon_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

var reloadRows = flag.Int("reload-rows", 1_000_000, "how many rows BenchmarkReload stores")

const benchTables = `SET pipeline = 'bench';
CREATE TABLE orders (id bigint PRIMARY KEY, shop text, amount bigint) WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
`

// benchShop is a pipeline with a large table.
type benchShop struct {
	b         *testing.B
	dir, file string
}

func newBenchShop(b *testing.B) *benchShop {
	s := &benchShop{b: b, dir: b.TempDir()}
	s.file = filepath.Join(s.dir, "bench.sql")
	var orders []byte
	for i := range *reloadRows {
		orders = fmt.Appendf(orders, `{"id":%d,"shop":"shop %d","amount":%d}`+"\n", i, i%1000, i%997)
	}
	s.write("orders.jsonl", string(orders))
	s.write("shops.jsonl", e2e.Lines(`{"shop":"shop 1"}`, `{"shop":"shop 2"}`))
	return s
}

func (s *benchShop) write(name, text string) {
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.b.Fatal(err)
	}
}

// catchUp runs a version of the pipeline in a data directory, and returns how long that took.
func (s *benchShop) catchUp(text, data string) time.Duration {
	s.write("bench.sql", text)
	var log e2e.LockedBuffer
	began := time.Now()
	if daemon.Execute(s.b.Context(), []string{"run", s.file, "--data", data, "--listen", "off", "--until", "caught-up"}, &log, &log) != 0 {
		s.b.Fatal(log.String())
	}
	return time.Since(began)
}

// start runs a version that has caught up, and returns a client.
func (s *benchShop) start(text string) *server.Client {
	data := s.b.TempDir()
	s.catchUp(text, data)
	ctx, cancel := context.WithCancel(s.b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		daemon.Execute(ctx, []string{"run", s.file, "--data", data, "--listen", "off"}, io.Discard, io.Discard)
	})
	s.b.Cleanup(func() {
		cancel()
		running.Wait()
	})
	for deadline := time.Now().Add(e2e.Patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if client, err := server.Dial(filepath.Join(data, "bench")); err == nil {
			s.b.Cleanup(client.Close)
			return client
		}
	}
	s.b.Fatal("the pipeline has not started")
	return nil
}

// reload returns how long a reload of another version took. Batches wait for a part of that time.
func (s *benchShop) reload(client *server.Client, text string) time.Duration {
	s.write("bench.sql", text)
	began := time.Now()
	if result, err := client.Reload(s.b.Context()); err != nil || result.Txid == 0 {
		s.b.Fatalf("the reload has given %+v, %v", result, err)
	}
	return time.Since(began)
}

// BenchmarkReload measures reloads of a pipeline that stores a million rows.
func BenchmarkReload(b *testing.B) {
	const small = benchTables + "CREATE TABLE shops (shop text PRIMARY KEY) WITH (connector = 'file', paths = 'shops.jsonl', format = 'json');\n"
	b.Run("add a view of a small table", func(b *testing.B) {
		s := newBenchShop(b)
		client := s.start(small)
		var took time.Duration
		for b.Loop() {
			took += s.reload(client, small+"CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM shops;")
			s.reload(client, small)
		}
		b.ReportMetric(took.Seconds()/float64(b.N), "s/reload")
	})
	for _, view := range []struct{ name, query string }{
		{"aggregate", "SELECT shop, sum(amount) AS total FROM orders GROUP BY shop"},
		{"filter", "SELECT id, amount FROM orders WHERE amount > 100"},
		{"join", "SELECT a.id, b.shop FROM orders a JOIN orders b ON b.id = a.amount * 1000"},
	} {
		b.Run("fill and remove/"+view.name, func(b *testing.B) {
			s, text := newBenchShop(b), benchTables+"CREATE MATERIALIZED VIEW v AS "+view.query+";"
			client := s.start(benchTables)
			var first, fill, remove time.Duration
			for b.Loop() {
				first += s.catchUp(text, b.TempDir())
				fill += s.reload(client, text)
				remove += s.reload(client, benchTables)
			}
			b.ReportMetric(fill.Seconds()/first.Seconds(), "fill/first-run")
			b.ReportMetric(remove.Seconds()/float64(b.N), "s/removal")
		})
	}
	b.Run("reads during 100 reloads", benchmarkReadsDuringReloads)
}

func benchmarkReadsDuringReloads(b *testing.B) {
	const text = benchTables + "CREATE TABLE shops (shop text PRIMARY KEY) WITH (connector = 'file', paths = 'shops.jsonl', format = 'json');\n" +
		"CREATE MATERIALIZED VIEW v AS SELECT shop, %d AS version FROM shops;"
	s := newBenchShop(b)
	client := s.start(fmt.Sprintf(text, 0))
	orders, err := os.OpenFile(filepath.Join(s.dir, "orders.jsonl"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		b.Fatal(err)
	}
	defer orders.Close()
	ctx, cancel := context.WithCancel(b.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var reads, failed atomic.Int64
	load.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := fmt.Fprintf(orders, `{"id":%d,"shop":"shop 1","amount":%d}`+"\n", i%1000, i); err != nil {
				b.Error(err)
			}
			query := server.SQLQuery{Text: "SELECT version, (SELECT amount FROM orders WHERE id = 1) FROM v", Timeout: e2e.Patience}
			if client.SQL(b.Context(), query, new(joinedValues)) != nil {
				failed.Add(1)
			}
			reads.Add(1)
		}
	})
	for version := 0; b.Loop(); {
		for range 100 {
			version++
			s.reload(client, fmt.Sprintf(text, version))
		}
	}
	b.ReportMetric(float64(reads.Load()), "reads")
	b.ReportMetric(float64(failed.Load()), "failed-reads")
}
