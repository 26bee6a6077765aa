//go:build record

package compat

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/250828ac/programs/waiting"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// waitingInput is the input of the two runs that are stored, and of the two that resume. The first run that resumes
// uses some of the stored rows, and leaves others for the second.
type waitingInput struct {
	early, stored, first, second input

	users []string
}

// crowdedUsers returns n names. Most are in two shards, because keys are packed only if a shard gets several at once.
func crowdedUsers(n int) (users []string) {
	for i := 0; len(users) < n; i++ {
		name := "u" + strconv.Itoa(i)
		isScattered := len(users)%8 == 0
		if isScattered || state.ShardOf(value.AppendKeyString(nil, name), plan.DefaultShards) < 2 {
			users = append(users, name)
		}
	}
	return users
}

func newWaitingInput() *waitingInput {
	w := &waitingInput{early: input{}, stored: input{}, first: input{}, second: input{}, users: crowdedUsers(400)}
	w.events()
	w.retries()
	w.tables()
	return w
}

// events come every five seconds, out of order but never late. Some have equal times. A user is active for ten minutes.
func (w *waitingInput) events() {
	random := rand.New(rand.NewPCG(1, 2))
	id := 0
	add := func(in input, n int) {
		for range n {
			id++
			kind := []string{"visit", "visit", "buy"}[random.IntN(3)]
			at := epoch.Add(time.Duration(id+random.IntN(18)) * 5 * time.Second)
			in.add("in/events.jsonl", `{"id":%d,"kind":%q,"user":%q,"item":%d,"at":%q}`,
				id, kind, w.users[id/2+random.IntN(60)], random.IntN(5), at.Format(time.RFC3339))
		}
	}
	add(w.early, 100)
	add(w.stored, 300) // until minute 34
	add(w.first, 60)
	add(w.second, 200)
	w.second.add("in/events.jsonl", `{"id":%d,"kind":"visit","user":"last","item":0,"at":%q}`, id+1, atMinute(62))
}

// retries repeat 40 users within and after a TTL of 30 minutes. Two further users are first seen behind the watermark.
func (w *waitingInput) retries() {
	id := 0
	add := func(in input, user string, minute int) {
		id++
		in.add("in/retries.jsonl", `{"id":%d,"user":%q,"at":%q}`, id, user, atMinute(minute))
	}
	for i, user := range w.users[:40] {
		add(w.early, user, i)
		if i%2 == 0 {
			add(w.first, user, 45)
		}
		add(w.second, user, 60)
	}
	add(w.stored, "late-a", 20)
	add(w.stored, "late-b", 20)
	add(w.stored, w.users[10], 40)
	add(w.first, "late-a", 49)
	add(w.first, "late-b", 50)
	add(w.first, w.users[39], 38) // just before the record that has passed
	add(w.first, "new", 45)
	add(w.second, "new", 60)
}

// tables gives each item a version every five minutes. In SQL, some of the prices are deletions.
func (w *waitingInput) tables() {
	add := func(in input, file string, from, to int) {
		for minute := from; minute < to; minute++ {
			in.add(file, `{"item":%d,"id":%d,"gone":%t,"at":%q}`, minute%5, minute, minute%11 == 0, atMinute(minute))
		}
	}
	add(w.early, "in/prices.jsonl", 1, 6)
	add(w.stored, "in/prices.jsonl", 6, 26)
	add(w.first, "in/prices.jsonl", 26, 32)
	add(w.second, "in/prices.jsonl", 32, 60)
	add(w.early, "in/rates.jsonl", 0, 90)
	add(w.second, "in/rates.jsonl", 90, 92)
}

// pings adds a burst of one user to the stored input, and pings that fall between the stored ones to the further input.
func (w *waitingInput) pings() {
	add := func(in input, id int, after time.Duration) {
		at := epoch.Add(after).Format(time.RFC3339Nano)
		in.add("in/pings.jsonl", `{"id":%d,"user":"busy","item":%d,"at":%q}`, id, id%20, at)
	}
	const step = 200 * time.Millisecond
	for i := range 300 {
		add(w.stored, i, time.Duration(i)*step)
		if i%7 == 0 {
			add(w.first, 1000+i, time.Duration(i)*step+step/2)
		}
	}
	add(w.first, 2000, 150*time.Second) // the watermark passes half of the burst
}

// runOn appends the input to its files, and runs the pipeline.
func (r *recorder) runOn(in input) {
	for file, content := range in {
		r.grow(file, content)
	}
	r.do(runLine)
}

// resumeOn adds a round in which all files of the input grow.
func (r *recorder) resumeOn(in input) {
	for file, content := range in {
		writeFile(r.t, filepath.Join(r.root, moreDir, strconv.Itoa(len(r.Rounds)), filepath.Base(file)), content)
	}
	r.Rounds = append(r.Rounds, slices.Sorted(maps.Keys(in)))
}

// isSegment reports whether a row of a join with one key column is a segment.
func isSegment(row pebblestate.Row) bool {
	return bytes.HasPrefix(row.Key, value.AppendKeyString(value.AppendKeyNull(nil), "segments"))
}

// The rows of package paging differ in the length of their keys, and in their last byte.
const numberedKeyBytes = 13

func isHead(row pebblestate.Row) bool {
	return index.IsPageKey(row.Key) && len(row.Key) < numberedKeyBytes
}

func isPage(row pebblestate.Row) bool {
	return index.IsPageKey(row.Key) && len(row.Key) == numberedKeyBytes && row.Key[numberedKeyBytes-1] == 1
}

func isMask(row pebblestate.Row) bool {
	return index.IsPageKey(row.Key) && !isHead(row) && !isPage(row)
}

func isIndexRow(row pebblestate.Row) bool {
	return state.IsIndexKey(row.Key) && !index.IsPageKey(row.Key)
}

// isMapRow reports whether a row of an updater with one key column belongs to one of its maps.
func isMapRow(row pebblestate.Row) bool {
	if !isIndexRow(row) {
		return false
	}
	part, _, err := opstate.SplitIndexKey(row.Key, 1)
	return err == nil && part == 1
}

// requirePages checks that a state has a page, and a head with the newest entries.
func (r *recorder) requirePages(part, suffix string) {
	r.require("a page", part, suffix, isPage)
	r.require("a head", part, suffix, isHead)
}

// requireCutoff checks that a history has been trimmed.
func (r *recorder) requireCutoff(table string) {
	r.require("a row", table, ".history", anyRow)
	r.require("the cutoff of "+table, "_cutoffs", "", func(row pebblestate.Row) bool {
		at, _ := binary.Varint(row.Value)
		return bytes.Contains(row.Key, []byte(table)) && at > epoch.UnixNano()
	})
}

// requireStates checks how many states whose names have a prefix hold a row with a layout. In SQL, the names of two
// operators of one kind differ only in their digests.
func (r *recorder) requireStates(want int, layout, prefix string, has func(pebblestate.Row) bool) {
	found := 0
	r.inspect(func(_ *pebblestate.DB, snapshot *pebblestate.Snapshot, schemas []state.Schema) {
		for _, s := range schemas {
			if strings.HasPrefix(s.Name, prefix) && r.holds(snapshot, s.Name, has) {
				found++
			}
		}
	})
	if found != want {
		r.t.Errorf("%d states like %s* have %s, want %d", found, prefix, layout, want)
	}
}

// waitingInGo leaves rows that wait in each operator of the program waiting, with a savepoint after each run.
func (r *recorder) waitingInGo() {
	in := newWaitingInput()
	in.pings()
	r.Program = "waiting"
	r.Pipeline = "waiting"
	r.grow("in/pings.jsonl", nil)
	r.runOn(in.early)
	r.do("savepoint create PIPELINE --name early")
	r.runOn(in.stored)
	expired := time.Now().Add(waiting.ShortTTL)
	r.exportSavepoint()
	r.resumeOn(in.first)
	r.resumeOn(in.second)
	r.also("command query PIPELINE carts.lines --format json",
		"command query PIPELINE shelves.visitors --format json")
	r.allChange = true

	r.require("a segment", "join_9", ".join", isSegment)
	r.requirePages("full_join_10", ".join")
	r.requirePages("anti_join_11", ".join")
	r.requirePages("summed", ".open")
	r.requirePages("folded", ".open")
	r.requirePages("carts", ".timers")
	r.require("a page with dead entries", "carts", ".timers", isMask)
	r.require("a map", "carts", ".timers", isMapRow)
	r.require("a map", "shelves", ".timers", isMapRow)
	r.require("an index of waiting records", "pinged", ".timers", isIndexRow)
	r.require("an index of open sessions", "bursts", ".open", isIndexRow)
	for _, operator := range []string{"by_event", "by_batch", "briefly", "priced", "recent"} {
		r.require("a head", operator, "", isHead)
	}
	r.requireCutoff("price")
	r.requireCutoff("rate")
	time.Sleep(time.Until(expired))
}

// waitingInSQL leaves rows that wait in each operator of waiting.sql.
func (r *recorder) waitingInSQL() {
	in := newWaitingInput()
	r.start("tridentd", "waiting.sql")
	r.runOn(in.early)
	r.runOn(in.stored)
	r.resumeOn(in.first)
	r.resumeOn(in.second)
	r.also("sqlite frames", "files out/growth")
	r.allChange = true

	r.requireStates(1, "segments", "join.", isSegment)
	r.requireStates(2, "a page", "join.", isPage)
	r.requirePages("groups.", ".open")
	r.require("a head", "groups.", ".seen", isHead)
	r.requireStates(2, "a head", "dedup.", isHead)
	r.requirePages("over.", "")
	r.require("an index of waiting rows", "lookup.", ".index", anyRow)
	r.requireCutoff("prices")
	r.requireCutoff("rates")
}

// openWindows leaves windows that have reported updates and are still open. A recorded batch changes them again, and one
// of two sinks has received it.
func (r *recorder) openWindows() {
	const events = "in/events.jsonl"
	in := newWaitingInput()
	r.start("tridentd", "windows.sql")
	r.runOn(input{events: slices.Concat(in.early[events], in.stored[events])})
	r.leaveHalfDelivered(events, in.first[events], "periods")
	r.resumeOn(input{events: in.second[events]})

	// The watermark is before minute 34, so the window from minute 28 or later is open.
	isOpen := func(window row) bool { return string(window["since"]) > strconv.Quote(atMinute(28)) }
	for _, table := range []string{"state so_far", "state sliding", "state sessions"} {
		if !slices.ContainsFunc(r.read(table), isOpen) {
			r.t.Errorf("%s has no open window", table)
		}
	}
	r.require("an open session", "groups.", ".open", anyRow)
}
