package compat

import (
	"bufio"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// store returns the directory of the fixture's only store.
func (w *workspace) store() string {
	w.t.Helper()
	found, err := filepath.Glob(w.path(dataDir, "*", "FORMAT"))
	check(w.t, err)
	if len(found) == 0 {
		w.t.Fatal("there is no store")
	}
	return filepath.Dir(found[0]) // those that a migration has replaced sort after it
}

// formatOf returns the format version of the store in a directory.
func formatOf(t *testing.T, dir string) int {
	t.Helper()
	var f struct{ Format int }
	check(t, json.Unmarshal(readFile(t, dir, "FORMAT"), &f))
	return f.Format
}

// converted returns a function that reports whether a table of the release is a state whose layout has been replaced.
func (w *workspace) converted() func(table string) bool {
	w.t.Helper()
	db, err := pebblestate.Open(w.t.Context(), pebblestate.Options{Dir: w.store(), ReadOnly: true})
	check(w.t, err)
	defer db.Close()
	snap, err := db.Snapshot()
	check(w.t, err)
	defer snap.Close()
	schemas, err := snap.Schemas()
	check(w.t, err)
	began := snap.BeganEarlier() && snap.Format() > 1
	kept := slices.DeleteFunc(schemas, func(s state.Schema) bool { return s.Kind == "opaque" && !snap.Outdated(s.Name) })
	return func(table string) bool {
		name, isState := strings.CutPrefix(table, "state ")
		return isState && began && !slices.ContainsFunc(kept, func(s state.Schema) bool { return s.Name == name })
	}
}

func TestOnlyARunConvertsAStoreAndItSavesItFirst(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7c4376b5/half-delivered")
	report := w.do("replay PIPELINE --verify")
	if !strings.Contains(report, "were adopted") {
		t.Errorf("the report does not say that digests were adopted:\n%s", report)
	}
	w.do("savepoint create PIPELINE --name before")
	w.edit(w.Pipeline, "rows: 5", "rows: 6")
	w.exits(4, runLine)
	if v := formatOf(t, w.store()); v != 1 {
		t.Fatalf("the store has format version %d before a run has adopted it", v)
	}
	w.edit(w.Pipeline, "rows: 6", "rows: 5")

	_, log := w.exits(0, runLine)
	saved, err := filepath.Glob(w.path(dataDir, "*", "board", "migration-*", "store"))
	check(t, err)
	if len(saved) != 1 || !strings.Contains(log, filepath.Base(filepath.Dir(saved[0]))) {
		t.Fatalf("savepoints %v, want one that the log names:\n%s", saved, log)
	}
	if now, was := formatOf(t, w.store()), formatOf(t, saved[0]); now != 2 || was != 1 {
		t.Errorf("the store has format version %d and its savepoint %d, want 2 and 1", now, was)
	}
	if _, log := w.exits(0, runLine); strings.Contains(log, "convert") {
		t.Errorf("the second run converts again:\n%s", log)
	}
	w.checkResumes()
}

func TestAStoreWithoutReplacedOperatorsKeepsItsFormat(t *testing.T) {
	t.Parallel()
	w := unpack(t, "f7d0d45/flights-yaml")
	w.resume()
	if v := formatOf(t, w.store()); v != 1 {
		t.Errorf("the store has format version %d", v)
	}
}

func TestAConversionCanBeKilled(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7c4376b5/half-delivered") // it needs no upgrade, which would convert a copy
	for _, states := range []int{1, 3} {
		cmd := w.command(strings.Fields(runLine)...)
		log, err := cmd.StderrPipe()
		check(t, err)
		check(t, cmd.Start())
		seen := 0
		for lines := bufio.NewScanner(log); seen < states && lines.Scan(); {
			if strings.Contains(lines.Text(), "converting the store") {
				seen++
			}
		}
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
		if seen < states && states == 1 {
			t.Fatal("the run has not converted the store")
		}
	}
	w.checkResumes()
}

// A migration converts its copy of the store, and rebuilds from the converted states. The input is gone meanwhile.
func TestAStoreOfTheReleaseIsMigratedWithoutItsInput(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7c4376b5/updating-yaml")
	check(t, os.Rename(w.path("in"), w.path("away")))
	w.do("migrate PIPELINE --rebuild by_shop")
	check(t, os.Rename(w.path("away"), w.path("in")))
	w.resume()
	const table = "state by_shop"
	if d := difference(w.read(table), w.Resumed[table], nil); d != "" {
		t.Errorf("%s: %s", table, d)
	}
	w.verify()
}
