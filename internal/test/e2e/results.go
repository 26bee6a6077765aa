package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/server"
)

// Rows is what a state holds, as lines of CSV without the header.
func (j *Job) Rows(state string, keys ...string) []string {
	j.T.Helper()
	code, out, errs := j.Command(append([]string{"query", state, "--format", "csv"}, keys...)...)
	if code != 0 {
		j.T.Fatalf("query %s: exit %d\n%s", state, code, errs)
	}
	return strings.Split(strings.TrimSuffix(out, "\n"), "\n")[1:]
}

// Holds checks the rows of a state, in the form of Rows.
func (j *Job) Holds(state string, want ...string) {
	j.T.Helper()
	if got := j.Rows(state); !slices.Equal(got, want) {
		j.T.Errorf("state %s: %q, want %q", state, got, want)
	}
}

// Table is what a state holds, by the names of its columns.
func (j *Job) Table(state string) []map[string]any {
	j.T.Helper()
	code, out, errs := j.Command("query", state, "--format", "json")
	if code != 0 {
		j.T.Fatalf("query %s: exit %d\n%s", state, code, errs)
	}
	var rows []map[string]any
	dec := json.NewDecoder(strings.NewReader(out))
	dec.UseNumber()
	if err := dec.Decode(&rows); err != nil {
		j.T.Fatalf("query %s: %v\n%s", state, err, out)
	}
	return rows
}

// RefusesRead checks that a command fails with a text.
func (j *Job) RefusesRead(text string, args ...string) {
	j.T.Helper()
	if code, out, errs := j.Command(args...); code == 0 || !strings.Contains(errs, text) {
		j.T.Errorf("%q: want an error with %q, got status %d: %s%s", args, text, code, out, errs)
	}
}

// Ledger is every committed batch.
func (j *Job) Ledger() []server.LedgerEntry {
	j.T.Helper()
	code, out, errs := j.Command("ledger", "--format", "json")
	if code != 0 {
		j.T.Fatalf("ledger: exit %d\n%s", code, errs)
	}
	var entries []server.LedgerEntry
	if err := json.Unmarshal([]byte(out), &entries); err != nil {
		j.T.Fatalf("ledger: %v\n%s", err, out)
	}
	return entries
}

// CommittedTxid is the last batch of a stopped job.
func (j *Job) CommittedTxid() int64 {
	j.T.Helper()
	code, out, errs := j.Command("ledger", "--format", "json")
	var rows []struct{ Txid int64 }
	if err := json.Unmarshal([]byte(out), &rows); code != 0 || err != nil || len(rows) == 0 {
		j.T.Fatalf("ledger: exit %d, %v\n%s%s", code, err, out, errs)
	}
	return rows[len(rows)-1].Txid
}

// Migrations returns what the migrations in the ledger have done.
func (j *Job) Migrations() (all []string) {
	for _, e := range j.Ledger() {
		if len(e.Migrated) > 0 {
			all = append(all, strings.Join(e.Migrated, "; "))
		}
	}
	return all
}

// Ranges is the ledger as text: for each batch its txid and ranges.
func (j *Job) Ranges() []string {
	j.T.Helper()
	var all []string
	for _, e := range j.Ledger() {
		words := []string{e.Txid.String()}
		for _, r := range e.Ranges {
			words = append(words, fmt.Sprintf("%s/%d[%d,%d)", r.Topic, r.Partition, r.Start, r.End))
		}
		all = append(all, strings.Join(words, " "))
	}
	return all
}

// CheckRanges checks that the ranges of each partition follow each other from the first to the last offset.
func (j *Job) CheckRanges(first, last int64) {
	j.T.Helper()
	next := map[string]int64{}
	for i, e := range j.Ledger() {
		if int(e.Txid) != i+1 {
			j.T.Errorf("entry %d has txid %d", i+1, e.Txid)
		}
		for _, r := range e.Ranges {
			p := fmt.Sprintf("%s/%d", r.Topic, r.Partition)
			if _, seen := next[p]; !seen {
				next[p] = first
			}
			if r.Start != next[p] {
				j.T.Errorf("txid %d: %s begins at %d, want %d", e.Txid, p, r.Start, next[p])
			}
			next[p] = r.End
		}
	}
	for p, n := range next {
		if n != last {
			j.T.Errorf("%s ends at %d, want %d", p, n, last)
		}
	}
}
