package compat

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// postgresPrefix begins the names of the fixtures that need PostgreSQL.
const postgresPrefix = "postgres-"

const ledgerTable = "command ledger PIPELINE --format json"

// fixtures lists the recorded fixtures whose names begin with postgresPrefix, with faultPrefix or, for "", with neither.
func fixtures(t *testing.T, prefix string) (names []string) {
	t.Helper()
	files, err := filepath.Glob("testdata/*/*.tar.zst")
	check(t, err)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".tar.zst")
		special := strings.HasPrefix(name, postgresPrefix) || strings.HasPrefix(name, faultPrefix)
		if strings.HasPrefix(name, prefix) && special == (prefix != "") {
			names = append(names, filepath.Base(filepath.Dir(file))+"/"+name)
		}
	}
	if len(names) == 0 {
		t.Fatal("no fixtures in testdata")
	}
	return names
}

func TestDataDirectoriesOfTheRelease(t *testing.T) {
	t.Parallel()
	for _, name := range fixtures(t, "") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			w.checkStored()
			w.checkResumes()
		})
	}
}

func TestSavepointsOfTheRelease(t *testing.T) {
	t.Parallel()
	names := []string{
		"f7d0d45/operators-yaml", "f7d0d45/operators-go", "7c4376b5/operators-yaml", "5435f998/operators-yaml",
		"d8447103/operators-yaml", "7e3183f9/operators-yaml", "b338e9e1/operators-yaml", "8657f48b/deadlines-go",
		"250828ac/waiting-go",
	}
	chosen := testenv.Share(t, 3)
	for i, name := range names {
		if isLatest := i == len(names)-1; !isLatest && !chosen(i) {
			continue
		}
		t.Run(name+"/exported", func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			check(t, os.RemoveAll(w.path(dataDir)))
			w.do("savepoint import PIPELINE " + exportFile)
			w.do("savepoint restore PIPELINE stored")
			w.checkStored()
			w.checkResumes()
		})
		t.Run(name+"/replayed", func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			w.do("savepoint verify PIPELINE early")
			w.do("savepoint restore PIPELINE early --replace --to-txid " + w.Txid)
			for _, entry := range w.Stored[ledgerTable] { // this build has committed some of them again
				for _, column := range []string{"committed", "took_seconds", "build", "arch"} {
					delete(entry, column)
				}
			}
			for _, rejected := range w.Stored["state _rejected"] { // and has worded their causes in its own way
				delete(rejected, "cause")
			}
			w.checkStored()
			w.checkResumes()
		})
	}
}

// checkStored checks that the stored data gives the release's rows, and that its whole ledger verifies.
func (w *workspace) checkStored() {
	w.t.Helper()
	if got := w.verify(); got != w.Verified {
		w.t.Errorf("replay --verify covers %q, the release covered %q", got, w.Verified)
	}
	w.checkRows()
}

// checkRows checks that the stored data gives the release's rows.
func (w *workspace) checkRows() {
	w.t.Helper()
	for view, cause := range w.Failing {
		if out, err := w.command("query", "PIPELINE", view).CombinedOutput(); err == nil || !bytes.Contains(out, []byte(cause)) {
			w.t.Errorf("as stored, reading %s does not fail with %q:\n%s", view, cause, out)
		}
	}
	for _, table := range slices.Sorted(maps.Keys(w.Stored)) {
		if d := difference(w.read(table), w.Stored[table], nil); d != "" {
			w.t.Errorf("as stored, %s: %s", table, d)
		}
	}
}

// checkResumes checks that the pipeline resumes without a migration, reaches the release's rows, and verifies again.
func (w *workspace) checkResumes() {
	w.t.Helper()
	w.resume()
	converted := w.converted()
	for _, table := range slices.Sorted(maps.Keys(w.Resumed)) {
		if converted(table) {
			continue
		}
		// The cause of a rejected row is prose, which may be reworded.
		ignored := append([]string{"cause"}, w.Volatile[table]...)
		got, want := w.lasting(table, w.read(table)), w.lasting(table, w.Resumed[table])
		if table == "files out/closed" { // the correction window-order changes the order of these rows
			byText := func(a, b row) int { return bytes.Compare(toJSON(w.t, a), toJSON(w.t, b)) }
			got, want = slices.SortedFunc(slices.Values(got), byText), slices.SortedFunc(slices.Values(want), byText)
		}
		if table == "state limited" && w.ordersByOffset() {
			want = parseRows(w.t, []byte(limitedByOffset.Replace(string(toJSON(w.t, want)))))
		}
		if d := difference(got, want, ignored); d != "" {
			w.t.Errorf("after resuming, %s: %s", table, d)
		}
	}
	w.verify()
}

// limitedByOffset corrects the state limited, which collects ids after a shuffle. Within each resumed batch, the
// releases ordered them by shard instead of by offset.
var limitedByOffset = strings.NewReplacer(
	`"a98","a96"`, `"a96","a98"`,
	`"a120","a118","a116"`, `"a116","a118","a120"`,
	`"a140","a138-late","a138"`, `"a138-late","a138","a140"`,
	`"b118","b116"`, `"b116","b118"`,
)

// ordersByOffset reports whether the last batch had that correction. A store that awaits a migration can lack it.
func (w *workspace) ordersByOffset() bool {
	entries := w.read(ledgerTable)
	semantics, err := strconv.Atoi(string(entries[len(entries)-1]["semantics"]))
	check(w.t, err)
	return semantics > int(seventhRelease.semantics)
}

// lasting leaves out the rows whose presence depends on the date: those of the windows that were already closed in the
// stored data, if their retention can end.
func (w *workspace) lasting(table string, rows []row) []row {
	const open = `"AA=="` // the closing time 0, as a varint in base64
	if !w.Expiring {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
		return slices.ContainsFunc(w.Stored["state _windows"], func(window row) bool {
			return `"`+strings.TrimPrefix(table, "state ")+`"` == string(window["state"]) &&
				string(window["window_start"]) == string(r["window_start"]) && string(window["value"]) != open
		})
	})
}
