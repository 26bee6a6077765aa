//go:build record

package compat

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/d9b0645f3/programs/lateness"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

const scores = "in/scores.jsonl"

// latenessInput is the input of the pipelines named lateness. The part recorded has scores for a batch that may stay
// uncommitted.
type latenessInput struct {
	early, stored, recorded, resumed input
}

func newLatenessInput() *latenessInput {
	l := &latenessInput{early: input{}, stored: input{}, recorded: input{}, resumed: input{}}
	l.scores()
	l.sales()
	return l
}

// addEvents adds a record for each minute, which is also its id. The YAML does not declare the field till.
func (in input) addEvents(file, team string, minutes ...int) {
	for _, minute := range minutes {
		in.addEvent(file, team, minute, minute)
	}
}

func (in input) addEvent(file, team string, id, minute int) {
	in.add(file, `{"id":%d,"team":%q,"points":%d,"till":%d,"at":%q}`, id, team, 1+id*id%7, id*id%3, atMinute(minute))
}

// scores adds records for an allowed lateness of 30 minutes, and sessions with a gap of 4 minutes.
func (l *latenessInput) scores() {
	l.early.addEvents(scores, "red", 1, 3, 12, 18, 21, 31, 37, 41)
	l.early.addEvents(scores, "blue", 2, 14, 23, 43)

	l.stored.addEvents(scores, "red", 15) // it corrects a window, and merges two sessions that have ended
	l.stored.addEvents(scores, "blue", 44)

	l.recorded.addEvents(scores, "blue", 25, 45)

	l.resumed.addEvents(scores, "red", 34, 28)
	l.resumed.addEvents(scores, "green", 33)
	l.resumed.addEvents(scores, "blue", 19, 58)
}

// addTooLate adds a score whose windows have all closed to the stored input, and another to the further input.
func (l *latenessInput) addTooLate() {
	l.stored.addEvents(scores, "red", -50)
	l.resumed.addEvents(scores, "blue", -40)
}

// sales adds records in order, for a deduplication with a TTL of 10 minutes. Each part but the first begins with a
// duplicate of the last sale, and ends with an id whose TTL has passed.
func (l *latenessInput) sales() {
	add := func(in input, from, to int) {
		if from > 0 {
			in.addEvent(sales, "repeated", from-2, from)
		}
		for minute := from; minute < to; minute += 2 {
			team := []string{"red", "blue", "red", "red", "blue", "blue", "blue", "blue"}[minute/2%8]
			in.addEvents(sales, team, minute)
		}
		if from > 0 {
			in.addEvent(sales, "red", to-42, to-2)
		}
	}
	add(l.early, 0, 44)
	add(l.stored, 44, lateness.RemindedID+2)
	add(l.resumed, lateness.RemindedID+2, 104)
}

// resumeInTurn adds a round for the scores and one for the sales, in which each file grows by all the parts.
func (r *recorder) resumeInTurn(parts ...input) {
	for _, file := range []string{scores, sales} {
		var content []byte
		for _, part := range parts {
			content = append(content, part[file]...)
		}
		r.resumeWith(file, string(content))
	}
}

// requireValue checks that an operator's state, whose name has the part and the suffix, has a value with a prefix. It
// also finds the values in pages.
func (r *recorder) requireValue(layout, part, suffix string, prefix []byte) {
	found := false
	r.inspect(func(_ *pebblestate.DB, snapshot *pebblestate.Snapshot, schemas []state.Schema) {
		for _, s := range schemas {
			if !strings.Contains(s.Name, part) || !strings.HasSuffix(s.Name, suffix) {
				continue
			}
			reader := paging.Reader{Snapshot: snapshot, Schema: &s}
			check(r.t, reader.EachValue(r.t.Context(), func(value []byte) {
				found = found || bytes.HasPrefix(value, prefix)
			}))
		}
	})
	if !found {
		r.t.Errorf("no state like %s*%s has %s", part, suffix, layout)
	}
}

// requireLateness checks the layouts that the pipelines named lateness have in all three languages.
func (r *recorder) requireLateness(dedup string) {
	r.require("a window that is open for its allowed lateness", "_windows", "", func(row pebblestate.Row) bool {
		return bytes.Equal(row.Value, []byte{0, 1})
	})
	r.requireValue("the next end of a session", "", ".open", []byte{0x82, 0})
	r.requireValue("a hidden session", "", ".open", []byte{0x81, 0})
	r.require("an interval of early results", "", ".early", anyRow)
	r.require("a hidden sliding window", "", ".slides", anyRow)
	r.require("a head", dedup, "", isHead)

	// The watermark of the sales is at minute 70, so the windows that began after minute 10 are open.
	closed := r.read("state last_hour")
	isOpen := func(window row) bool {
		start := slices.Concat(window["since"], window["window_start"]) // it has one of the two
		return string(start) > strconv.Quote(atMinute(10))
	}
	if len(closed) == 0 || slices.ContainsFunc(closed, isOpen) {
		r.t.Errorf("last_hour must show its closed windows and no others: %s", closed)
	}
}

// requireCorrections checks that a table has a corrected result, and that resuming adds another.
func (r *recorder) requireCorrections(table string) {
	r.checkResumed = func() {
		stored := bytes.Count(toJSON(r.t, r.Stored[table]), []byte("corrected"))
		resumed := bytes.Count(toJSON(r.t, r.Resumed[table]), []byte("corrected"))
		if stored == 0 || resumed <= stored {
			r.t.Errorf("%s has %d corrected results, and %d after resuming", table, stored, resumed)
		}
	}
}

// latenessInSQL leaves windows that are open for their allowed lateness, and hidden ones. A recorded batch changes both
// kinds, and one of two sinks has received it.
func (r *recorder) latenessInSQL() {
	in := newLatenessInput()
	in.addTooLate()
	r.start("tridentd", "lateness.sql")
	r.runOn(in.early)
	r.runOn(in.stored)
	r.resumeInTurn(in.resumed)
	r.leaveHalfDelivered(scores, in.recorded[scores], "standings")

	r.requireLateness("dedup.")
	r.require("the spans of a distinct value", "", ".spans", anyRow)
	r.requireCorrections("files out/audit")
}

// latenessInYAML leaves the same kinds of windows, the types of a lookup's keys, and sinks without the setting fields.
func (r *recorder) latenessInYAML() {
	in := newLatenessInput()
	in.addTooLate()
	r.start("tridentd", "lateness.yaml")
	r.grow("in/tills.jsonl", []byte(`{"till":0,"floor":"ground"}`+"\n"+`{"till":1,"floor":"first"}`+"\n"))
	r.runOn(in.early)
	r.runOn(in.stored)
	r.resumeInTurn(in.recorded, in.resumed)
	r.also("files out/board", "files out/rallies", "files out/hours", "files out/copied", "files out/lake")

	r.requireLateness("first_sales")
	r.require("the spans of a distinct value", "last_hour", ".spans", anyRow)
	r.require("a row", "_key_types", "", anyRow)
	r.requireCorrections("files out/board")
	if copied := r.read("files out/copied")[0]; copied["till"] != nil {
		r.t.Errorf("the sink without fields has written an undeclared one: %s", copied)
	}
}

// latenessInGo leaves the same kinds of windows, an updater in windows, and one with timers on both clocks. The timer
// in batch time is due. There is a savepoint after each run.
func (r *recorder) latenessInGo() {
	in := newLatenessInput()
	r.Program = "lateness"
	r.Pipeline = "lateness"
	r.runOn(in.early)
	r.do("savepoint create PIPELINE --name early")
	r.runOn(in.stored)
	due := time.Now().Add(lateness.ReminderDelay)
	r.exportSavepoint()
	r.resumeInTurn(in.recorded, in.resumed)
	r.allChange = true

	r.requireLateness("first_sales")
	r.require("a row", "periods", ".timers", anyRow)
	r.require("a row", "teams", ".timers", anyRow)
	r.require("a row", "teams", ".timers.batch", anyRow)
	r.requireCorrections("state board_panes")
	time.Sleep(time.Until(due))
}
