//go:build !record

package compat

import (
	"os"
	"strings"
	"testing"
)

// The fixtures of these tests are described in testdata/cases.

const (
	someAccount  = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	otherAccount = "b1ffcd00-0d1c-4f09-8c7e-7cc0ce491b22"
)

// expectRows compares a table with rows in JSON, in their order.
func (w *workspace) expectRows(table string, want ...string) {
	w.t.Helper()
	if d := difference(w.read(table), parseRows(w.t, []byte(strings.Join(want, "\n"))), nil); d != "" {
		w.t.Errorf("%s: %s", table, d)
	}
}

func (w *workspace) expectTexts(output string, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(output, part) {
			w.t.Errorf("%q is missing from:\n%s", part, output)
		}
	}
}

// withoutInput runs a command while the input files are gone, and returns its messages.
func (w *workspace) withoutInput(line string) string {
	w.t.Helper()
	check(w.t, os.Rename(w.path("in"), w.path("gone")))
	_, messages := w.exits(0, line)
	check(w.t, os.Rename(w.path("gone"), w.path("in")))
	return messages
}

// misreadRemedy runs the pipeline, and returns its log and the command that the warning of column-types names.
func (w *workspace) misreadRemedy() (log, command string) {
	w.t.Helper()
	_, log = w.exits(0, runLine)
	flags := advisedFlags(log)
	if flags == "" || !strings.Contains(log, "column-types") {
		w.t.Fatalf("no warning of column-types:\n%s", log)
	}
	return log, "migrate PIPELINE " + flags
}

// expectCorrected checks that a run has no warning of a correction, and that the ledger verifies.
func (w *workspace) expectCorrected() {
	w.t.Helper()
	if _, log := w.exits(0, runLine); strings.Contains(log, "column-types") {
		w.t.Errorf("the warning remains:\n%s", log)
	}
	w.verify()
}

func TestMisreadStoresKeepTheirMeaningUntilTheyAreMigrated(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"jsonb", "keys", "values", "expiring", "joined"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "5435f998/fault-"+name)
			w.checkStored()
			w.checkResumes()
			w.misreadRemedy()
		})
	}
}

func TestJSONStringsAreCorrectedWithoutInput(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-jsonb")
	log, command := w.misreadRemedy()
	const want = "migrate PIPELINE --rebuild colours --rebuild described --rebuild kinds --rebuild plain --rebuild result"
	if command != want || strings.Contains(log, "send the rows again") {
		t.Errorf("the remedy is not just %q:\n%s", want, log)
	}
	if messages := w.withoutInput(command); strings.Contains(messages, "doubt, so") {
		t.Errorf("the migration has asked for the input:\n%s", messages)
	}
	w.expectCorrected()
	w.expectRows("state colours", `{"id":1,"colour":"red","kind":"object"}`,
		`{"id":2,"colour":null,"kind":"object"}`, `{"id":3,"colour":null,"kind":"null"}`, `{"id":4,"colour":null,"kind":null}`,
		`{"id":5,"colour":null,"kind":"string"}`, `{"id":6,"colour":null,"kind":"array"}`)
	w.expectTexts(w.do("query PIPELINE plain --format json"), "0.12345678901234567890")
	w.expectTexts(string(toJSON(t, w.read("sqlite result"))), `"red"`)

	w.resume()
	w.expectRows("sqlite result", `{"id":"1","colour":"blue"}`, `{"id":"7","colour":"green"}`, `{"id":"2","colour":null}`,
		`{"id":"3","colour":null}`, `{"id":"4","colour":null}`, `{"id":"5","colour":null}`, `{"id":"6","colour":null}`)
	w.expectCorrected()
}

func TestStringsThatWereSentAsValuesStayStrings(t *testing.T) {
	t.Parallel()
	for _, hasInput := range []bool{true, false} {
		w := unpack(t, "5435f998/fault-strings")
		_, command := w.misreadRemedy()
		if hasInput {
			w.do(command)
		} else {
			w.expectTexts(w.withoutInput(command), "table places keeps values that may be wrong in the columns zip",
				"table options keeps values that may be wrong in the columns chosen")
		}
		w.resume()
		w.expectRows("state zips", `{"id":1,"kind":"string"}`, `{"id":2,"kind":"string"}`)
		w.expectRows("state kinds", `{"name":"answer","kind":"string"}`, `{"name":"size","kind":"number"}`)
		w.expectCorrected()
	}
}

func TestMisreadTablesAreCorrectedOnlyByARebuild(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-jsonb")
	_, refusal := w.exits(2, "migrate PIPELINE --rebuild plain") // before this release has run
	w.expectTexts(refusal, "read without their SQL types", "--rebuild")
	w.withoutInput("migrate PIPELINE --rebuild colours --accept")
	w.withoutInput("migrate PIPELINE --rebuild described --rebuild kinds")
	_, command := w.misreadRemedy()
	if want := "migrate PIPELINE --rebuild colours --rebuild plain --rebuild result"; command != want {
		t.Errorf("the remedy is %q, want %q", command, want)
	}
	w.withoutInput(command)
	w.expectCorrected()
}

func TestSpellingsOfKeysAreMerged(t *testing.T) {
	t.Parallel()
	const (
		other = `{"id":"` + otherAccount + `","balance":20}`
		last  = "d3bbef22-2f3e-412b-ae90-9ee2e06b3d44"
	)
	expectResumed := func(w *workspace) {
		w.t.Helper()
		w.expectRows("state accounts", `{"id":"`+someAccount+`","balance":3}`, other, `{"id":"`+last+`","balance":2000}`)
		w.expectRows("state money", `{"accounts":3,"total":"2023"}`)
		w.expectRows("sqlite result", `{"id":"`+otherAccount+`","balance":"20"}`, `{"id":"`+last+`","balance":"2000"}`,
			`{"id":"`+someAccount+`","balance":"3"}`)
	}
	t.Run("from the input", func(t *testing.T) {
		t.Parallel()
		w := unpack(t, "5435f998/fault-keys")
		_, command := w.misreadRemedy()
		w.do(command)
		w.expectRows("state money", `{"accounts":3,"total":"1022"}`)
		w.resume()
		expectResumed(w)
		w.expectRows("state labels", `{"size":"1","label":"second"}`, `{"size":"2.5","label":"alone"}`, `{"size":"3","label":"exact"}`)
		w.expectCorrected()
	})
	t.Run("from the stored rows", func(t *testing.T) {
		t.Parallel()
		w := unpack(t, "5435f998/fault-keys")
		_, command := w.misreadRemedy()
		w.expectTexts(w.withoutInput(command), "table accounts had 2 of its keys in several spellings", "send those deletes again")
		w.grow("in/accounts.jsonl", []byte(other+"\n"+`{"id":"C2AADE11-1E2D-401A-9D8F-8DD1DF5A2C33","gone":true}`+"\n"))
		w.resume()
		expectResumed(w)
		w.expectCorrected()
	})
}

// The batch is finished with the old meaning. The positions of the events then say which spelling of a key is the latest.
func TestRecordedBatchWithMisreadValues(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-recorded-values")
	_, command := w.misreadRemedy()
	w.verify()
	if messages := w.withoutInput(command); strings.Contains(messages, "doubt, so") {
		t.Errorf("the migration has asked for the input:\n%s", messages)
	}
	first, _, _ := strings.Cut(string(readFile(t, w.path("in/items.jsonl"))), "\n")
	w.grow("in/items.jsonl", []byte(first+"\n")) // a repeated event, which the position of the corrected key rules out
	w.resume()
	w.expectRows("sqlite result", `{"id":"`+someAccount+`","attrs":"{\"colour\": \"blue\"}"}`,
		`{"id":"`+otherAccount+`","attrs":"{\"colour\": \"green\"}"}`,
		`{"id":"c2aade11-1e2d-401a-9d8f-8dd1df5a2c33","attrs":"{\"colour\": \"grey\"}"}`)
	w.expectCorrected()
}

// The remedy covers a chain of operators, and the rows of a snapshot keep their position when their keys change shards.
func TestMisreadTableBeforeAJoin(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-joined")
	_, command := w.misreadRemedy()
	w.withoutInput(command)
	w.expectRows("state total", `{"items":7,"n":1600}`)
	w.resume()
	w.expectRows("state total", `{"items":8,"n":2200}`)
	w.expectCorrected()
}

func TestLostDigitsNeedTheRowsAgain(t *testing.T) {
	t.Parallel()
	const (
		converted = `"blob":"00ff","at":"2026-01-01T10:00:00Z"}`
		first     = `{"id":1,"amount":"12345678901234567.89","n":"0.12345678901234567890123",` + converted
		second    = `{"id":2,"amount":"2","n":"2","blob":null,"at":"2026-01-01T12:00:00Z"}`
	)
	for _, hasInput := range []bool{true, false} {
		w := unpack(t, "5435f998/fault-values")
		log, command := w.misreadRemedy()
		w.expectTexts(log, "amounts, doc", "the source must send the rows again")
		if hasInput {
			w.do(command)
		} else {
			w.expectTexts(w.withoutInput(command), "in the columns amounts, doc: the source must send those rows again")
			w.expectRows("state firsts", `{"id":1,"amount":"12345678901234568","n":"0.12345678901234568",`+converted, second)
			row, _, _ := strings.Cut(string(readFile(t, w.path("in/lists.jsonl"))), "\n")
			w.grow("in/lists.jsonl", []byte(row+"\n"))
		}
		w.expectCorrected()
		w.expectRows("state firsts", first, second)
		w.expectRows("state lengths", `{"id":1,"bytes":2}`, `{"id":2,"bytes":5}`)
	}
}

// The timers of a table move with its keys. A stream has no rows to correct, so it is read again.
func TestMisreadStreamAndExpiringTable(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-expiring")
	log, command := w.misreadRemedy()
	w.expectTexts(log, "table=payments columns=amounts ", "--accept in place of --rebuild")
	w.do(command)
	w.expectRows("state paid", `{"total":"12345678901234567.89"}`)
	w.expectCorrected()

	w = unpack(t, "5435f998/fault-expiring")
	w.withoutInput("migrate PIPELINE --rebuild logins --rebuild active --accept")
	w.resume()
	w.expectRows("state paid", `{"total":"12345678901234568.01"}`)
	w.expectRows("state active", `{"id":"`+otherAccount+`"}`, `{"id":"c2aade11-1e2d-401a-9d8f-8dd1df5a2c33"}`)
	w.expectCorrected()
}

func TestTablesWithRightValuesNeedNoMigration(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/types-sql")
	_, command := w.misreadRemedy() // typed shows 19.999 in a numeric(6,2)
	if strings.Contains(command, "cells") {
		t.Errorf("the remedy includes a table whose values are right: %s", command)
	}
	w.edit(w.Pipeline, "cells (name text,", "cells (name varchar(9),")
	_, refusal := w.exits(4, runLine)
	w.expectTexts(refusal, "type of column name")
}

// A table stores rounded values, so a view cannot get the digits of a finer type from them.
func TestFinerTypeRebuildsTheTable(t *testing.T) {
	t.Parallel()
	w := &workspace{t: t, root: t.TempDir(), manifest: manifest{Program: "tridentd", Pipeline: "p.sql"}}
	const declarations = `CREATE TABLE prices (id int PRIMARY KEY, price numeric(5,1))
		WITH (connector = 'file', paths = 'in/prices', format = 'json');
		CREATE MATERIALIZED VIEW listed AS SELECT id, price::text FROM prices;`
	writeFile(t, w.path(w.Pipeline), []byte(declarations))
	writeFile(t, w.path("in/prices"), []byte(`{"id":1,"price":1.26}`+"\n"))
	w.do(runLine)

	w.edit(w.Pipeline, "numeric(5,1)", "numeric(9,1)")
	w.withoutInput("migrate PIPELINE --rebuild listed")
	w.expectRows("state listed", `{"id":1,"price":"1.3"}`)

	w.edit(w.Pipeline, "numeric(9,1)", "numeric(9,2)")
	_, refusal := w.exits(2, "migrate PIPELINE --rebuild listed")
	w.expectTexts(refusal, "type of column price", "--rebuild all")
	w.do("migrate PIPELINE --rebuild all")
	w.expectRows("state listed", `{"id":1,"price":"1.26"}`)
}
