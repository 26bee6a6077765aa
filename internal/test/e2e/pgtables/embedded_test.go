//go:build realsql

package pgtables_test

import (
	"iter"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/spec"
)

// A program that follows a view right after Start waits for the copy of the table, and then sees whole transactions.
func TestEmbeddedViewOverPostgres(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db := e2e.NewReplicated(t, `CREATE TABLE accounts (id int PRIMARY KEY, cents int);
		INSERT INTO accounts VALUES (1, 100), (2, 50)`)
	file, err := spec.Parse("bank.sql", []byte(`SET connections.postgres.url = '`+db.URL+`';
		CREATE TABLE accounts (id int PRIMARY KEY, cents int) WITH (connector = 'postgres');
		CREATE MATERIALIZED VIEW funded AS SELECT * FROM accounts WHERE cents > 0;`), spec.Options{})
	check(err)
	h, err := engine.Start(t.Context(), engine.FromSpec(file), engine.Options{DataDir: t.TempDir()})
	check(err)
	t.Cleanup(func() { check(h.Wait()) })

	type account struct{ ID, Cents int }
	next, stop := iter.Pull2(engine.FollowView[account](t.Context(), h, "funded"))
	defer stop()
	first, err, _ := next()
	check(err)
	if !first.Reset || len(first.Rows) != 2 {
		t.Fatalf("the first delta is %+v", first)
	}

	db.SQL("UPDATE accounts SET cents = 0 WHERE id = 2; UPDATE accounts SET cents = 150 WHERE id = 1")
	check(h.WaitCaughtUp(t.Context()))
	rows, _, err := engine.ReadView[account](t.Context(), h, "funded")
	check(err)
	if !slices.Equal(rows, []account{{1, 150}}) {
		t.Errorf("the view has %v", rows)
	}
	d, err, _ := next()
	check(err)
	if d.Reset || len(d.Rows) != 1 || len(d.Deleted) != 1 || d.Deleted[0].Key != first.Rows[1].Key {
		t.Errorf("the transfer is %+v", d)
	}
}
