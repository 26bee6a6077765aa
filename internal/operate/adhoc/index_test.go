package adhoc

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

const bank = `
CREATE TYPE tier AS ENUM ('low', 'high', 'best');
CREATE TABLE accounts (id int PRIMARY KEY, branch int, balance bigint, region text, tier tier, code char(4))
  WITH (connector = 'file', paths = 'accounts', format = 'json');
CREATE MATERIALIZED VIEW balances AS SELECT * FROM accounts;
CREATE MATERIALIZED VIEW branches AS SELECT branch, count(*) AS accounts FROM accounts GROUP BY branch;
CREATE INDEX richest ON balances (balance DESC);
CREATE INDEX local ON balances (branch, balance);
`

// account returns a record of the table accounts. Each branch has 100 accounts.
func account(id, balance int) batch.Record {
	return batch.Record{Value: fmt.Appendf(nil, `{"id":%d,"branch":%d,"balance":%d,"region":"r%d","tier":%q,"code":"c%d"}`,
		id, id/100, balance, id/100%5, []string{"low", "high", "best"}[id%3], id%500)}
}

// runBank runs a pipeline over some batches of accounts.
func runBank(t testing.TB, text string, db *pebblestate.DB, batches ...[]batch.Record) *query.Answers {
	pl := must(must(spec.Parse("p.sql", []byte(text), spec.Options{})).Plan())
	var steps []scripted.Step
	for _, records := range batches {
		steps = append(steps, scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "accounts", Topic: "accounts"}: records}})
	}
	script := must(scripted.NewScript(pl, "p", nil, steps))
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	return query.NewAnswers(pl)
}

func openStore(t testing.TB) *pebblestate.DB {
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true}))
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// TestIndexes checks how many rows a query reads. Package sqldiff compares the results of many more with PostgreSQL's.
func TestIndexes(t *testing.T) {
	t.Parallel()
	var first, second []batch.Record
	for id := range 3000 { // in the end, each balance is the account's id
		first, second = append(first, account(id, id+id%2*7000)), append(second, account(id, id))
	}
	w := &world{T: t, db: openStore(t)}
	const more = `CREATE INDEX ON balances (tier, id); CREATE INDEX ON balances (code); CREATE INDEX same ON balances (code);
		CREATE MATERIALIZED VIEW codes AS SELECT code, count(*) FROM accounts GROUP BY code;
		CREATE MATERIALIZED VIEW days AS SELECT date '2026-01-01' + branch AS day, count(*) FROM accounts GROUP BY 1;`
	w.answers = runBank(t, bank+more, w.db, first, second)
	e := New(w.answers, query.SQLOptions{})
	for _, c := range []struct {
		text, rows string
		read       int
		by         string
	}{
		{"SELECT id FROM balances ORDER BY balance DESC LIMIT 2", "2999 2998", 16, "by index richest, in order"},
		{"SELECT id FROM balances ORDER BY balance LIMIT 2 OFFSET 2500", "2500 2501", 3000, "by index richest, in reverse order"},
		{"SELECT id FROM balances ORDER BY balance DESC NULLS LAST LIMIT 1", "2999", 16, "by index richest, in order"},
		{"SELECT count(*), min(id) FROM balances WHERE balance > 99", "2900,100", 2900, "by index richest (balance)"},
		{"SELECT id FROM balances WHERE branch = 7 ORDER BY balance DESC LIMIT 1", "799", 16, "by index local (branch), in reverse"},
		{"SELECT count(*) FROM balances WHERE branch IN (1, 3) AND balance >= 350", "50", 50, "by index local (branch, balance)"},
		{"SELECT balance FROM balances WHERE id = 5 AND branch = 0", "5", 1, "by key (id)"},
		{"SELECT count(*) FROM branches JOIN balances USING (branch) WHERE branch = 2", "100", 101, "index local (branch)"},
		{"SELECT a.id FROM balances b JOIN balances a ON a.balance = b.balance + 1 WHERE b.id = 8", "9", 2, "looked up by index richest"},
		{"SELECT id FROM balances WHERE tier = 'high' AND id < 5 ORDER BY id", "1 4", 2, "by index balances_tier_id_idx (tier, id), in order"},
		{"SELECT count(*) FROM balances WHERE tier IN ('low', 'best') AND id < 5", "3", 3, "by index balances_tier_id_idx (tier, id)"},
		{"SELECT id FROM balances WHERE tier > 'low' ORDER BY tier DESC, id DESC LIMIT 1", "2999", 16, "in reverse order"},
		{"SELECT count(*) FROM balances WHERE code = 'c7 '", "6", 6, "by index balances_code_idx (code)"},
		{"SELECT min(balance) FROM balances", "0", 16, "by index richest, in reverse order"},
		{"SELECT max(balance) FROM balances WHERE branch = 3", "399", 16, "by index local (branch), in reverse order"},
		{"SELECT id FROM balances WHERE (branch, balance) > (9, 909) ORDER BY branch, balance LIMIT 1", "910", 16, "local (branch), in order"},
		{"SELECT sum(balance) FROM balances WHERE id IN (SELECT id / 10 FROM balances WHERE branch = 1)", "145", 110, "looked up by key (id)"},
		{"SELECT count FROM codes WHERE code = 'c7'::text", "6", 1, "by key (code)"},
		{"SELECT count FROM codes WHERE code = 'c7 '::text", "", 0, "by key (code)"},
		{"SELECT count FROM days WHERE day = timestamp '2026-01-02 00:00'", "100", 1, "by key (day)"},
		{"SELECT count FROM days WHERE day = timestamp '2026-01-02 12:00'", "", 1, "by key (day)"},
		{"SELECT count(*) FROM balances WHERE region = 'r1'", "600", 3000, "all rows"},
	} {
		read, plan := w.analyze(e, c.text)
		rows := strings.Join(must(w.ask(e, c.text, time.Minute))[1:], " ")
		if rows != c.rows || read != c.read || !strings.Contains(plan, c.by) {
			t.Errorf("%s: got %s from %d rows, want %s from %d %s\n%s", c.text, rows, read, c.rows, c.read, c.by, plan)
		}
	}
}
