//go:build !record

package compat

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// unpackOutdated unpacks a fixture that needs an upgrade. Those of the pipeline board have no fault, so their table gets
// the mark with which a release has recorded a suspect one. The upgrade must then give the release's own rows.
func unpackOutdated(t *testing.T, name string) *workspace {
	t.Helper()
	w := unpack(t, name)
	if w.Pipeline != "board.sql" {
		return w
	}
	w.markAsSuspect("board", misorderedTables, "items")
	return w
}

// The members of a stored definition in which releases have listed suspect states.
const (
	misorderedTables = "misordered_tables" // for the step tombstone-order
	mixedFrames      = "mixed_frames"      // for the step sliding-frames
)

// markAsSuspect lists a state in such a member of the stored definition of a pipeline.
func (w *workspace) markAsSuspect(pipeline, member, state string) {
	t := w.t
	t.Helper()
	o := pebblestate.Options{Dir: w.path(dataDir, pipeline), Pipeline: pipeline}
	if w.broker != nil {
		place := kafkajournal.New(kafka.Config{Brokers: w.broker.ListenAddrs(), Timeout: patience})
		journal, err := place.Open(pipeline, emitter.Env{Logger: hclog.NewNullLogger()})
		check(t, err)
		defer journal.Close(t.Context())
		_, err = journal.Acquire(t.Context(), false)
		check(t, err)
		o.Dir = filepath.Join(t.TempDir(), pipeline)
		o.Journal = journal
		o.CreateIfMissing = true
	}
	db, err := pebblestate.Open(t.Context(), o)
	check(t, err)
	defer db.Close()
	stored, _, err := db.Plan(t.Context())
	check(t, err)
	var fields map[string]json.RawMessage
	check(t, json.Unmarshal(stored.Definition, &fields))
	fields[member] = toJSON(t, []string{state})
	stored.Definition = toJSON(t, fields)
	check(t, db.SetPlan(t.Context(), stored))
}

// The table of the state sessions has a session that the store has dropped. The refill must not delete it.
func TestAnUpgradeKeepsTheOnlyCopyOfExpiredSessions(t *testing.T) {
	t.Parallel()
	w := unpack(t, "b338e9e1/operators-yaml")
	w.markAsSuspect("operators", misorderedTables, "sessions")
	before := w.read("sqlite sessions")
	_, log := w.exits(0, runLine)
	if !strings.Contains(log, "filled from the store") {
		t.Errorf("the table is not refilled:\n%s", log)
	}
	if d := difference(w.read("sqlite sessions"), before, nil); d != "" {
		t.Errorf("the table has changed: %s", d)
	}
}

// In these stores a batch is recorded. In half-delivered, the sink that appends has it already, and the other does not.
func TestAnUpgradeRunsBeneathARecordedBatch(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"b338e9e1/half-delivered", "2442aadc/kafka-cluster"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpackOutdated(t, name)
			_, log := w.exits(0, runLine)
			if !strings.Contains(log, "the upgrade is applied: pipeline=board txid="+w.Txid+"\n") {
				t.Errorf("the store is not upgraded at its txid %s:\n%s", w.Txid, log)
			}
			// A corrected sink that upserts gets all its rows again, so only the last record of each key must be equal.
			const topic = "topic prices"
			records := w.Resumed[topic]
			delete(w.Resumed, topic)
			w.checkResumes()
			if w.broker == nil {
				return
			}
			if d := difference(lastOfEachKey(w.read(topic)), lastOfEachKey(records), nil); d != "" {
				t.Errorf("%s: %s", topic, d)
			}
		})
	}
}

func TestAnUpgradeIsRefusedBeneathARecordedBatchIfTheFileIsEdited(t *testing.T) {
	t.Parallel()
	w := unpackOutdated(t, "b338e9e1/half-delivered")
	const view = "CREATE MATERIALIZED VIEW everything AS SELECT count(*) FROM items;\n"
	w.grow(w.Pipeline, []byte(view))
	if _, log := w.exits(4, runLine); !strings.Contains(log, "the file has been edited") {
		t.Errorf("the refusal does not name the edit:\n%s", log)
	}
	w.edit(w.Pipeline, view, "")
	w.checkRows()
	w.checkResumes()
}

func TestAStartDoesNotApplyAnEditWithAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"5435f998/fault-keys", "5435f998/fault-recorded-values"} {
		w := unpack(t, name)
		before := w.read("sqlite result")
		original := readFile(t, w.path(w.Pipeline))
		edited := strings.TrimSuffix(strings.TrimSpace(string(original)), ";") + " WHERE id::text > 'c';\n" // the sink is last
		writeFile(t, w.path(w.Pipeline), []byte(edited))
		if _, log := w.exits(4, runLine); !strings.Contains(log, "the file has been edited") {
			t.Errorf("%s: the refusal does not name the edit:\n%s", name, log)
		}
		if d := difference(w.read("sqlite result"), before, nil); d != "" {
			t.Errorf("%s: the destination has changed: %s", name, d)
		}
		writeFile(t, w.path(w.Pipeline), original)
		w.do(runLine)
	}
}

// The store is that of a cluster that has placed none of its states, and has then been gathered.
func TestAnUpgradeFillsSplitStates(t *testing.T) {
	t.Parallel()
	w := unpack(t, "b338e9e1/types-sql")
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: w.store(), Pipeline: "p"})
	check(t, err)
	check(t, db.Place(t.Context(), pebblestate.Placement{Generation: 1, Seeded: true}))
	check(t, errors.Join(share.Gather(t.Context(), db, nil), db.Close()))
	_, log := w.exits(0, runLine)
	if !strings.Contains(log, "(split-states)") || strings.Contains(log, "stay as they are") {
		t.Errorf("the states are not filled:\n%s", log)
	}
	w.resume()
	for _, table := range slices.Sorted(maps.Keys(w.Resumed)) {
		if d := difference(w.read(table), w.Resumed[table], w.Volatile[table]); d != "" && table != ledgerTable {
			t.Errorf("%s: %s", table, d)
		}
	}
}

func TestAcceptDoesNotAnswerTheRefusalOfAStep(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-sink-keys")
	if _, log := w.exits(2, "migrate PIPELINE --accept"); !strings.Contains(log, "the keys in the destination would change") {
		t.Errorf("the migration is refused with:\n%s", log)
	}
}

func TestAViewWithAFaultyPlanAnswersBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-rollup")
	rows, log := w.exits(0, "query PIPELINE rolled --format json")
	if got, want := len(parseRows(t, []byte(rows))), len(w.Stored["state rolled"]); got != want || want == 0 {
		t.Errorf("the view has %d rows, the release had %d", got, want)
	}
	if !strings.Contains(log, "an earlier release has computed these rows") {
		t.Errorf("the reader gets no warning:\n%s", log)
	}
}

// The recorded batch overflows a sum, which the release has let pass.
func TestAnUpgradeChangesNothingIfTheRecordedBatchStops(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-recorded-queries")
	before := readFile(t, w.store(), "FORMAT")
	if _, log := w.exits(4, runLine); !strings.Contains(log, "previous release") {
		t.Errorf("the refusal does not name the previous release:\n%s", log)
	}
	replaced, err := pebblestate.Aside(w.store())
	check(t, err)
	if len(replaced) > 0 || string(readFile(t, w.store(), "FORMAT")) != string(before) {
		t.Errorf("the store has been replaced: %q", replaced)
	}
	w.checkRows()
}
