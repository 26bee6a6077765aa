//go:build !record

package compat

import (
	"os"
	"path/filepath"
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

// upgrade starts the pipeline with or without its input, and returns its log.
func (w *workspace) upgrade(hasInput bool) string {
	w.t.Helper()
	if hasInput {
		_, log := w.exits(0, runLine)
		return log
	}
	files, err := filepath.Glob(w.path("in", "*"))
	check(w.t, err)
	contents := map[string][]byte{}
	for _, file := range files {
		contents[file] = readFile(w.t, file)
		check(w.t, os.Remove(file))
	}
	_, log := w.exits(0, "migrate PIPELINE")
	for file, content := range contents {
		writeFile(w.t, file, content)
	}
	return log
}

// expectCorrected checks that a run finds nothing more to correct, and that the ledger verifies.
func (w *workspace) expectCorrected() {
	w.t.Helper()
	if _, log := w.exits(0, runLine); strings.Contains(log, "upgrade") {
		w.t.Errorf("the store is corrected again:\n%s", log)
	}
	w.verify()
}

// expectRowsOfANewPipeline compares the states of a fixture with those of a new store that has read the same input.
func (w *workspace) expectRowsOfANewPipeline(fixture string) {
	w.t.Helper()
	fresh := unpack(w.t, fixture)
	check(w.t, os.RemoveAll(fresh.path("in")))
	check(w.t, os.CopyFS(fresh.path("in"), os.DirFS(w.path("in"))))
	fresh.do(runLine + " --fresh")
	for table := range w.Stored {
		if name, isState := strings.CutPrefix(table, "state "); !isState || strings.Contains(name, ".") {
			continue
		}
		if d := difference(w.read(table), fresh.read(table), nil); d != "" {
			w.t.Errorf("%s differs from that of a new pipeline: %s", table, d)
		}
	}
}

func TestAStartCorrectsMisreadValues(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"jsonb", "strings", "keys", "values", "expiring", "joined"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture := "5435f998/fault-" + name
			w := unpack(t, fixture)
			w.upgrade(true)
			w.expectRowsOfANewPipeline(fixture)
			w.resume()
			w.expectRowsOfANewPipeline(fixture)
			w.expectCorrected()
		})
	}
}

// In the store with a join, the rows of a snapshot keep their position when their keys change shards.
func TestStoredRowsDetermineTheRightValues(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"jsonb", "joined"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture := "5435f998/fault-" + name
			w := unpack(t, fixture)
			w.upgrade(false)
			w.expectRowsOfANewPipeline(fixture)
			w.resume()
			w.expectRowsOfANewPipeline(fixture)
			w.expectCorrected()
		})
	}
}

func TestASinkGetsTheCorrectedDocuments(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-jsonb")
	w.upgrade(true)
	w.expectTexts(w.do("query PIPELINE plain --format json"), "0.12345678901234567890")
	w.expectTexts(string(toJSON(t, w.read("sqlite result"))), `"red"`)
	w.resume()
	w.expectRows("sqlite result", `{"id":"1","colour":"blue"}`, `{"id":"7","colour":"green"}`, `{"id":"2","colour":null}`,
		`{"id":"3","colour":null}`, `{"id":"4","colour":null}`, `{"id":"5","colour":null}`, `{"id":"6","colour":null}`)
}

func TestStringsThatWereSentAsValuesStayStrings(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-strings")
	w.expectTexts(w.upgrade(false), "table places keeps values that may be wrong in the columns zip",
		"table options keeps values that may be wrong in the columns chosen")
	w.resume()
	w.expectRows("state zips", `{"id":1,"kind":"string"}`, `{"id":2,"kind":"string"}`)
	w.expectRows("state kinds", `{"name":"answer","kind":"string"}`, `{"name":"size","kind":"number"}`)
	w.expectCorrected()
}

func TestSpellingsOfKeysAreMerged(t *testing.T) {
	t.Parallel()
	const (
		other = `{"id":"` + otherAccount + `","balance":20}`
		last  = "d3bbef22-2f3e-412b-ae90-9ee2e06b3d44"
	)
	for _, hasInput := range []bool{true, false} {
		w := unpack(t, "5435f998/fault-keys")
		log := w.upgrade(hasInput)
		if hasInput {
			w.expectRows("state money", `{"accounts":3,"total":"1022"}`)
		} else {
			w.expectTexts(log, "table accounts had 2 of its keys in several spellings", "send those deletes again")
			w.grow("in/accounts.jsonl", []byte(other+"\n"+`{"id":"C2AADE11-1E2D-401A-9D8F-8DD1DF5A2C33","gone":true}`+"\n"))
		}
		w.resume()
		w.expectRows("state accounts", `{"id":"`+someAccount+`","balance":3}`, other, `{"id":"`+last+`","balance":2000}`)
		w.expectRows("state money", `{"accounts":3,"total":"2023"}`)
		w.expectRows("sqlite result", `{"id":"`+otherAccount+`","balance":"20"}`, `{"id":"`+last+`","balance":"2000"}`,
			`{"id":"`+someAccount+`","balance":"3"}`)
		w.expectCorrected()
	}
}

// The positions of the events say which spelling of a key is the latest.
func TestRecordedBatchWithMisreadValues(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-recorded-values")
	w.upgrade(true)
	w.expectRowsOfANewPipeline("5435f998/fault-recorded-values")
	first, _, _ := strings.Cut(string(readFile(t, w.path("in/items.jsonl"))), "\n")
	w.grow("in/items.jsonl", []byte(first+"\n")) // a repeated event, which the position of the corrected key rules out
	w.resume()
	w.expectRows("sqlite result", `{"id":"`+someAccount+`","attrs":"{\"colour\": \"blue\"}"}`,
		`{"id":"`+otherAccount+`","attrs":"{\"colour\": \"green\"}"}`,
		`{"id":"c2aade11-1e2d-401a-9d8f-8dd1df5a2c33","attrs":"{\"colour\": \"grey\"}"}`)
	w.replay() // the upgrade has no ledger entry at which a replay could start
}

func TestLostDigitsNeedTheRowsAgain(t *testing.T) {
	t.Parallel()
	const (
		converted = `"blob":"00ff","at":"2026-01-01T10:00:00Z"}`
		first     = `{"id":1,"amount":"12345678901234567.89","n":"0.12345678901234567890123",` + converted
		second    = `{"id":2,"amount":"2","n":"2","blob":null,"at":"2026-01-01T12:00:00Z"}`
	)
	w := unpack(t, "5435f998/fault-values")
	w.expectTexts(w.upgrade(false), "in the columns amounts, doc: the source must send those rows again")
	w.expectRows("state firsts", `{"id":1,"amount":"12345678901234568","n":"0.12345678901234568",`+converted, second)
	row, _, _ := strings.Cut(string(readFile(t, w.path("in/lists.jsonl"))), "\n")
	w.grow("in/lists.jsonl", []byte(row+"\n"))
	w.expectCorrected()
	w.expectRows("state firsts", first, second)
	w.expectRows("state lengths", `{"id":1,"bytes":2}`, `{"id":2,"bytes":5}`)
}

// The timers of a table move with its keys. A stream has no rows to correct, so without its input its view keeps its rows.
func TestMisreadStreamAndExpiringTable(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-expiring")
	w.upgrade(false)
	w.resume()
	w.expectRows("state paid", `{"total":"12345678901234568.01"}`)
	w.expectRows("state active", `{"id":"`+otherAccount+`"}`, `{"id":"c2aade11-1e2d-401a-9d8f-8dd1df5a2c33"}`)
	w.expectCorrected()
}

func TestTablesWithRightValuesAreNotFilled(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/types-sql")
	if log := w.upgrade(true); !strings.Contains(log, "typed") || strings.Contains(log, "cells") { // typed has 19.999 in a numeric(6,2)
		t.Errorf("the upgrade does not fill just the table with a wrong value:\n%s", log)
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
	w.expectTexts(refusal, "type of column price", "--rebuild listed --rebuild prices")
	w.do("migrate PIPELINE --rebuild listed --rebuild prices")
	w.expectRows("state listed", `{"id":1,"price":"1.26"}`)
}
