package sqlsink

import (
	"errors"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

func addedKeysNeedTheirOwnTables(t *testing.T, p place, alias string) {
	p.exec(t, "CREATE TABLE a (tridentd_key text NOT NULL PRIMARY KEY)")
	p.exec(t, "CREATE TABLE b (tridentd_key text NOT NULL PRIMARY KEY)")
	tables := []string{"a", "b", alias}
	var all []sink.Sink
	for _, table := range tables {
		all = append(all, p.sink(t, table, []string{addedKey}, addedKey))
	}
	for i, table := range tables {
		s := all[i].(*Sink)
		s.cfg.Sink = table
		s.CommitsBetween(all[:i], all[i+1:])
		_, err := s.Claim(t.Context(), 1)
		if table != alias {
			must(t, err)
		} else if err == nil || !strings.Contains(err.Error(), "sinks a and "+alias+" write table") {
			t.Errorf("the second sink of a table got the error %v", err)
		}
	}
}

func TestAddedKeysNeedTheirOwnTablesSQLite(t *testing.T) {
	addedKeysNeedTheirOwnTables(t, sqliteFile(t), "A")
}

func addedKeyReservesItsTable(t *testing.T, p place, alias string) {
	p.exec(t, "CREATE TABLE a (tridentd_key text NOT NULL PRIMARY KEY)")
	p.exec(t, "CREATE TABLE b (tridentd_key text NOT NULL PRIMARY KEY)")
	claim := func(pipeline, name, table string) error {
		s := p.sink(t, table, []string{addedKey}, addedKey)
		s.cfg.Pipeline = pipeline
		s.cfg.Sink = name
		_, err := s.Claim(t.Context(), 1)
		return err
	}
	followRemedy := func(err error, owner string) {
		t.Helper()
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Kind != batch.Permanent || !strings.Contains(e.Error(), "pipeline "+owner+" already writes") {
			t.Fatalf("a claim of the table of %s got the error %v", owner, err)
		}
		_, statement, _ := strings.Cut(e.Remedy, "run: ")
		p.exec(t, statement)
	}
	must(t, claim("first", "out", "a"))
	must(t, claim("first", "renamed", alias))
	must(t, claim("second", "other", "b"))
	followRemedy(claim("second", "out", alias), "first")
	must(t, claim("second", "out", alias))
	followRemedy(claim("first", "out", "a"), "second")

	// Of two that start together, one gets the table.
	results := make(chan error)
	for _, pipeline := range []string{"first", "second"} {
		go func() { results <- claim(pipeline, "out", "a") }()
	}
	if a, b := <-results, <-results; (a == nil) == (b == nil) {
		t.Errorf("concurrent claims got the errors %v and %v", a, b)
	}
}

func TestAddedKeyReservesItsTableSQLite(t *testing.T) {
	addedKeyReservesItsTable(t, sqliteFile(t), "A")
}
