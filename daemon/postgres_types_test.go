//go:build realsql

package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
)

// This file checks declared types against those of the database.

func TestPostgresRefusesTypesThatChangeValues(t *testing.T) {
	t.Parallel()
	cases := []struct{ is, declared, says string }{
		{"numeric", "numeric(12,2)", "would round"},
		{"numeric(12,3)[]", "numeric(12,2)[]", "would round"},
		{"price", "numeric(12,2)", "would round"},
		{"bigint", "float8", "would round"},
		{"numeric", "float8", "would round"},
		{"float8", "real", "would round"},
		{"timestamp", "timestamp(3)", "would round"},
		{"timestamp", "date", "would drop the time of day"},
		{"timestamptz", "timestamp", "would drop the time zone"},
		{"timetz", "time", "would drop the time zone"},
		{"text", "bytea", "would take its backslashes"},
		{"varchar(3)", "char(3)", "would ignore its trailing spaces"},
		{"mood", "mood", "has its labels in another order"},
		{"price", "numeric(14,4)", ""},
		{"numeric(5,0)", "float8", ""},
		{"int", "numeric(12,2)", ""},
		{"timestamp(3)", "timestamptz(3)", ""},
		{"timetz", "text", ""},
	}
	var actual, declared string
	for i, c := range cases {
		actual, declared = actual+fmt.Sprintf(", c%d %s", i, c.is), declared+fmt.Sprintf(", c%d %s", i, c.declared)
	}
	r := newReplicated(t, "CREATE DOMAIN price AS numeric(12,4); CREATE TYPE mood AS ENUM ('sad', 'happy'); "+
		"CREATE TABLE t (id text PRIMARY KEY"+actual+")")
	r.declare("", []string{"t (id int PRIMARY KEY" + declared + ")"})
	r.replace("CREATE TABLE", "CREATE TYPE mood AS ENUM ('happy', 'sad'); CREATE TABLE")
	log := r.run(2)
	r.tells(log, "could take different keys for the same")
	for i, c := range cases {
		_, line, named := strings.Cut(log, fmt.Sprintf("column c%d of", i))
		line, _, _ = strings.Cut(line, "column c")
		if named != (c.says != "") || !strings.Contains(line, c.says) {
			t.Errorf("%s as %s: got %q, want %q", c.is, c.declared, line, c.says)
		}
	}
	r.leavesNothing()

	type row struct {
		ID string
		C0 float64
	}
	p := engine.New("shop")
	engine.Replicate[string, row](p, "t", postgres.Database{URL: r.url}.Table("t"), "id")
	goJob(t, p).haltsWith(batch.CodeConfiguration).says("column c0", "would round", "decimal")
}

// These changes rewrite nothing, so they must not stop the run before a value needs them.
func TestPostgresWarnsOfTypesThatHaveGrown(t *testing.T) {
	t.Parallel()
	const mood, table = "CREATE TYPE mood AS ENUM ('sad');", "t (id int PRIMARY KEY, m mood, s varchar(3), n numeric(5,2))"
	r := newReplicated(t, mood+"CREATE TABLE "+table)
	r.declare("", []string{table}, "v", "SELECT id, m::text FROM t")
	r.replace("CREATE TABLE", mood+"CREATE TABLE")
	if log := r.catchesUp(); strings.Contains(log, "declared type") {
		t.Errorf("equal types got a warning:\n%s", log)
	}
	r.sql("ALTER TYPE mood ADD VALUE 'happy'; ALTER TABLE t ALTER s TYPE varchar(9), ALTER n TYPE numeric")
	r.tells(r.catchesUp(), "lacks the label 'happy'", "varchar(3) is too small", "numeric(5,2) would round")

	r.sql("ALTER TABLE t DROP n; ALTER TABLE t ADD n numeric(5,2)")
	r.does("resync")
	r.catchesUp()
	r.sql("INSERT INTO t VALUES (1, 'happy')")
	r.tells(r.run(4), "the server keeps its log", r.slot())
	r.replace("('sad')", "('sad', 'happy')")
	r.does("migrate")
	r.catchesUp()
}
