//go:build realsql

package sqlsink

import (
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestSetupPostgres(t *testing.T) {
	setups(t, server, map[string]string{
		"no table":    "",
		"only k":      "CREATE TABLE t (k text)",
		"another key": "CREATE TABLE t (id serial PRIMARY KEY, k text)",
	})
}

func TestDroppedTablePostgres(t *testing.T) { droppedTable(t, server(t)) }

func TestConcurrentSetupsAlterATableOnce(t *testing.T) {
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text)")
	var setups sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "d"} {
		s := p.upserting(t, "t", true)
		s.cfg.Sink = name
		setups.Go(func() {
			if err := s.setUp(t.Context(), 1); err != nil {
				t.Errorf("sink %s: %v", name, err)
			}
		})
	}
	setups.Wait()
	if got := p.rows(t, "SELECT count(*) FROM pg_index WHERE indrelid = 't'::regclass"); got != "1" {
		t.Errorf("the table has %s indexes", got)
	}
}

func TestSetupEndsAnEarlierRunsTransaction(t *testing.T) {
	p := server(t)
	hung := p.upserting(t, "t", true)
	p.expectWrites(t, hung)
	must(t, hung.Prepare(t.Context(), output(3, `{"k":"c"}`)))
	wider := p.sink(t, "t", []string{"k"}, "k", "added")
	wider.cfg.Create = true
	_, err := wider.Claim(t.Context(), 2)
	must(t, err)
}

func TestCreateForGoPostgres(t *testing.T) {
	p := server(t)
	createForGo(t, p)
	got := p.rows(t, "SELECT atttypid::regtype FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum")
	if got != "text bigint numeric numeric timestamp with time zone bytea jsonb" {
		t.Errorf("the types are %s", got)
	}
}

// A user without any permission gets one remedy, which an administrator runs.
func TestSetupForAUserWithoutPermissions(t *testing.T) {
	admin := server(t)
	admin.exec(t, `CREATE SCHEMA "Closed"; CREATE SCHEMA hidden; CREATE TABLE narrow (k text, id serial);
		CREATE TABLE hidden.t (k text PRIMARY KEY, "order" bigint, "Total" numeric)`)
	for i, table := range []string{"t", "narrow", "absent.t", "Closed.t", "hidden.t"} {
		t.Run(table, func(t *testing.T) {
			p, _ := admin.user(t)
			s := p.upserting(t, table, i%2 == 0)
			s.cfg.Sink = table
			_, err := s.Progress(t.Context())
			if err == nil {
				_, err = s.Claim(t.Context(), 1)
			}
			remedy := batch.RemedyOf(err)
			if !strings.Contains(remedy, "as an administrator") || strings.Contains(remedy, "create_table") {
				t.Fatalf("the run says %v", err)
			}
			admin.exec(t, statementsIn(t, remedy))
			p.expectWrites(t, s)
			if !s.keys.usable {
				t.Errorf("the sink cannot use %s after: %s", keysTable, remedy)
			}
		})
	}
}
