package shapes

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/shapes/testdata/defaults"
)

// oldStore is a data directory that a release has written. See testdata/defaults/regenerate.
type oldStore struct {
	t    *testing.T
	dir  string
	want []string // the release's own results after six orders
}

func openOldStore(t *testing.T, name string) *oldStore {
	archive := succeeded(zip.OpenReader("testdata/defaults/stores.zip"))
	defer archive.Close() //nolint:errcheck // it only reads
	s := &oldStore{t: t, dir: t.TempDir()}
	succeeded(0, os.CopyFS(s.dir, succeeded(fs.Sub(archive, name))))
	if results, err := fs.ReadFile(archive, name+".txt"); err == nil {
		s.want = strings.Split(strings.TrimSpace(string(results)), "\n")
	}
	return s
}

func (s *oldStore) run(p *engine.Pipeline) []string {
	s.t.Helper()
	lines, err := defaults.Lines(s.t.Context(), p, s.dir)
	if err != nil {
		s.t.Fatal(err)
	}
	return lines
}

func (s *oldStore) target(p *engine.Pipeline) admin.Target {
	return admin.Target{Pipeline: p, DataDir: s.dir}
}

func (s *oldStore) verify(p *engine.Pipeline, from batch.Txid) {
	s.t.Helper()
	report, err := admin.Verify(s.t.Context(), s.target(p), admin.VerifyOptions{From: from})
	if err != nil || report.From != from {
		s.t.Fatalf("replay: %+v, %v", report, err)
	}
}

var lone = defaults.Limits[defaults.Lone]

func TestNewStoreCallsOnlyPairsOfMethods(t *testing.T) {
	t.Parallel()
	s := &oldStore{t: t, dir: t.TempDir()}
	expectText(t, fmt.Sprint(s.run(lone(2))), "order 1 accepted: false")
	orders := []enginetest.Input{{"in": {`{"n":0}`}}, {"in": {`{"n":1}`}}}
	r := enginetest.Run(t, defaults.Limits[defaults.Pair](0), orders...)
	expectText(t, fmt.Sprint(enginetest.State[string, string](r, "lines")), "order 1 accepted: true")
}

// refusal returns the error of a start.
func (s *oldStore) refusal(p *engine.Pipeline) string {
	s.t.Helper()
	_, err := defaults.Lines(s.t.Context(), p, s.dir)
	if batch.CodeOf(err) != batch.CodePlanChanged {
		s.t.Fatalf("got %v, want a refusal", err)
	}
	return err.Error()
}

var rebuildingAll = engine.WithMigration(engine.Migration{Name: "upgrade", Rebuild: []string{"all"}})

func TestUpgradeKeepsTheDefaultsOfAPairOfMethods(t *testing.T) {
	t.Parallel()
	program := defaults.Limits[defaults.Pair]
	s := openOldStore(t, "pair")
	expectText(t, fmt.Sprint(s.want), "order 5 accepted: true")
	s.verify(program(2), 1)
	expectText(t, s.refusal(program(6)), "the values of listed through") // it has a Priority, and no other state is refused
	rebuild := engine.WithMigration(engine.Migration{Name: "upgrade", Rebuild: []string{"listed"}})
	expectLines(t, s.run(program(6, rebuild)), s.want)
	s.verify(program(6), 5) // the first batch after the migration
}

func TestAMarshalerKeepsTheDefaultsOfAnOldStore(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "lone")
	expectText(t, s.refusal(lone(6)), "accounts", "latest", "persisted", "folded", "combined", "cells", "add a marshaler")
	expectText(t, s.refusal(lone(6)), "listed", "defaults.Priority", "where you read the list")
	want := slices.DeleteFunc(s.want, func(line string) bool { return strings.HasPrefix(line, "listed") }) // only Lone has these
	expectLines(t, s.run(defaults.Limits[defaults.Pair](6, rebuildingAll)), want)
}

// Release 250828ac has read the values by their fields, but the release before it has computed some of the rows.
func TestStoreOfTheNextReleaseGetsTheRowsOfANewOne(t *testing.T) {
	t.Parallel()
	fresh := &oldStore{t: t, dir: t.TempDir()}
	expectLines(t, openOldStore(t, "upgraded").run(lone(6)), fresh.run(lone(6)))
}

func TestADefaultBesideAnAmountIsNotDroppedSilently(t *testing.T) {
	t.Parallel()
	expectText(t, openOldStore(t, "deposits").refusal(defaults.Deposits(6)), "accounts", "add a marshaler")
}

// The earlier release has already lost counts.
func TestARebuildRepairsWhatAnUnmarshalerHasMisread(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "tallies")
	expectText(t, s.refusal(defaults.Tallies(4)), "another format", "Rebuild accounts")
	rebuild := engine.WithMigration(engine.Migration{Name: "repair", Rebuild: []string{"accounts"}})
	tally := func(r *defaults.Account[defaults.Tally]) *defaults.Tally { return &r.Limit }
	expectLines(t, s.run(defaults.Counting(4, tally, rebuild)), []string{"0 1", "1 2", "2 3", "3 4"})
}
