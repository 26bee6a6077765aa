package adhoc

import (
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

var benchmarkAccounts = flag.Int("accounts", 500_000, "the number of rows that BenchmarkReads reads from")

// BenchmarkReads measures statements without a protocol. Each run takes a snapshot of its own.
func BenchmarkReads(b *testing.B) {
	n, db := *benchmarkAccounts, openStore(b)
	var records []batch.Record
	for id := range n {
		records = append(records, account(id, rand.IntN(1_000_000)))
	}
	e := New(runBank(b, bank, db, slices.Collect(slices.Chunk(records, 50_000))...), query.SQLOptions{})
	for _, c := range []struct{ name, text string }{
		{"key", "SELECT balance FROM balances WHERE id = $1"},
		{"join", "SELECT balance, accounts FROM balances JOIN branches USING (branch) WHERE id = $1"},
		{"range", "SELECT sum(balance) FROM balances WHERE branch = $1::int / 100"},
		{"top", "SELECT id FROM balances ORDER BY balance DESC LIMIT 10"},
		{"sort", "SELECT id FROM balances ORDER BY region, balance LIMIT 10"},
		{"scan", "SELECT count(*), sum(balance) FROM balances WHERE region <> 'r1'"},
		{"groups", "SELECT region, avg(balance) FROM balances GROUP BY region"},
	} {
		snap := must(db.Snapshot())
		p := must(prepare(e, snap, c.text))
		_ = snap.Close()
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				args := []sqlfunc.Value{sqlfunc.Constant(sqlfunc.Int4, value.IntOf(rand.Int64N(int64(n))))}
				snap, rows := must(db.Snapshot()), 0
				err := e.Run(b.Context(), snap, p, args[:len(p.Params)], time.Time{}, func([]value.Value) error {
					rows++
					return nil
				})
				if err := errors.Join(err, snap.Close()); err != nil || rows == 0 {
					b.Fatal(rows, err)
				}
			}
		})
	}
	b.Run("prepare", func(b *testing.B) {
		snap := must(db.Snapshot())
		defer snap.Close()
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ { // a client that puts its values into the text
			p := must(prepare(e, snap, "SELECT balance FROM balances WHERE id = "+strconv.Itoa(i)))
			must(run(e, snap, p, time.Time{}))
		}
	})
}
