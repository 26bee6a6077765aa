package compat

import (
	"bytes"
	"maps"
	"os"
	"path"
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
	chosen := testenv.Share(t, 3)
	for i, name := range fixtures(t, "") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			if chosen(i) || path.Dir(name) == releases[len(releases)-1].commit { // resuming checks the rows of every store
				w.checkStored()
			}
			if sink, isRefused := refusedBatches[name]; isRefused {
				w.checkResumesAfterKeepOutput(sink)
			} else {
				w.checkResumes()
			}
		})
	}
}

// checkResumesAfterKeepOutput checks that the recorded batch is refused for a sink, and follows the remedy. No sink may
// then have missed or repeated a row.
func (w *workspace) checkResumesAfterKeepOutput(sink string) {
	w.t.Helper()
	_, log := w.exits(4, runLine)
	for _, want := range []string{"sink " + sink, "previous release", "keep-output"} {
		if !strings.Contains(log, want) {
			w.t.Errorf("the refusal lacks %q:\n%s", want, log)
		}
	}
	w.checkRows()

	w.do("keep-output PIPELINE --yes")
	w.resume()
	for table, want := range w.Resumed {
		if got := w.read(table); len(got) != len(want) {
			w.t.Errorf("after resuming, %s has %d rows, and the release has %d", table, len(got), len(want))
		}
	}
	w.replay()
}

func TestSavepointsOfTheRelease(t *testing.T) {
	t.Parallel()
	names := []string{
		"f7d0d45/operators-yaml", "f7d0d45/operators-go", "7c4376b5/operators-yaml", "5435f998/operators-yaml",
		"d8447103/operators-yaml", "7e3183f9/operators-yaml", "b338e9e1/operators-yaml", "8657f48b/deadlines-go",
		"250828ac/waiting-go", "2442aadc/waiting-go", "d9b0645f3/lateness-go",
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
			restore := w.command("savepoint", "restore", "PIPELINE", "early", "--replace", "--to-txid", w.Txid)
			if report, err := restore.CombinedOutput(); err != nil { // it replays the batches after the savepoint
				w.checkDifference(string(report))
				w.checkRows() // the store is as it was
				return
			}
			for _, entry := range w.Stored[ledgerTable] { // this build has committed some of them again
				for _, column := range []string{"committed", "took_seconds", "build", "arch", "semantics"} {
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

// The archive of positions also finds a deleted file by its content.
func TestAnArchivedFileIsRecognizedUnderAnotherName(t *testing.T) {
	t.Parallel()
	w := unpack(t, "2442aadc/spool")
	w.grow("in/renamed.jsonl", []byte(`{"file":71,"line":0}`+"\n"+`{"file":71,"line":1}`+"\n"))
	if _, log := w.exits(4, runLine); !strings.Contains(log, "in/071.jsonl") {
		t.Errorf("the refusal does not name the archived file:\n%s", log)
	}
}

// The stored position says that a record follows it, so the file has not been read to its end.
func TestAStartStopsIfAPartlyReadFileOfTheReleaseIsGone(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d9b0645f3/formats-sql")
	check(t, os.Remove(w.path("in/orders.csv")))
	_, question := w.exits(4, runLine) // without input, the upgrade cannot tell how the local times are written
	const asWritten = `"types.packed.zone" = 'none'`
	w.expectTexts(question, asWritten)
	w.edit("formats.sql", "event_time = 'at'", "event_time = 'at', "+asWritten)
	_, log := w.exits(4, runLine)
	if !strings.Contains(log, "file_missing") || !strings.Contains(log, "put the file back") {
		t.Errorf("the refusal does not report the unread records:\n%s", log)
	}
}

// checkStored checks that the stored data gives the release's rows, and replays its ledger.
func (w *workspace) checkStored() {
	w.t.Helper()
	if got, verified := w.replay(); verified && got != w.Verified {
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

// checkResumes checks that the pipeline resumes without a command, reaches the release's rows, and verifies again.
func (w *workspace) checkResumes() {
	w.t.Helper()
	w.resume()
	converted := w.converted()
	upgraded := w.migratedSinceStored()
	for _, table := range slices.Sorted(maps.Keys(w.Resumed)) {
		if converted(table) {
			continue
		}
		// The cause of a rejected row is prose, which may be reworded.
		ignored := append([]string{"cause"}, w.Volatile[table]...)
		if upgraded && table == "state _rejected" { // the upgrade has taken a txid
			ignored = append(ignored, "txid")
		}
		got, want := w.lasting(table, w.read(table)), w.lasting(table, w.Resumed[table])
		if upgraded && table == "state _rejected" {
			for _, rejected := range want {
				if string(rejected["topic"]) == `""` { // it comes from a state, so its offset is the txid
					delete(rejected, "offset")
				}
			}
		}
		if rewrittenTopics[w.name] == table {
			got, want = lastOfEachKey(got), lastOfEachKey(want)
		}
		if table == "files out/closed" { // the correction window-order changes the order of these rows
			byText := func(a, b row) int { return bytes.Compare(toJSON(w.t, a), toJSON(w.t, b)) }
			got, want = slices.SortedFunc(slices.Values(got), byText), slices.SortedFunc(slices.Values(want), byText)
		}
		if table == "state limited" {
			want = parseRows(w.t, []byte(limitedByOffset.Replace(string(toJSON(w.t, want)))))
		}
		d := difference(got, want, ignored)
		corrected := slices.Contains(correctedRows[w.name], table)
		if d != "" && !corrected {
			w.t.Errorf("after resuming, %s: %s", table, d)
		} else if corrected && (d == "" || len(got) == 0) {
			w.t.Errorf("after resuming, %s is not corrected: %s", table, got)
		}
	}
	w.replay()
}

// limitedByOffset corrects the state limited, which collects ids after a shuffle. Within each resumed batch, the
// releases ordered them by shard instead of by offset.
var limitedByOffset = strings.NewReplacer(
	`"a98","a96"`, `"a96","a98"`,
	`"a120","a118","a116"`, `"a116","a118","a120"`,
	`"a140","a138-late","a138"`, `"a138-late","a138","a140"`,
	`"b118","b116"`, `"b116","b118"`,
)

// migratedSinceStored reports whether the ledger has a migration after the stored txid.
func (w *workspace) migratedSinceStored() bool {
	stored, err := strconv.Atoi(w.Txid)
	check(w.t, err)
	return slices.ContainsFunc(w.read(ledgerTable), func(entry row) bool {
		txid, err := strconv.Atoi(string(entry["txid"]))
		check(w.t, err)
		return txid > stored && bytes.HasPrefix(entry["migrated"], []byte(`["`))
	})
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
