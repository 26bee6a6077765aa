package backend

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/sink/filesink"
)

func text(c server.Cells) string {
	if c == nil {
		return "none"
	}
	var values []any
	encoded, _ := json.Marshal(c)
	if err := json.Unmarshal(encoded, &values); err != nil {
		panic(err)
	}
	return strings.TrimSpace(fmt.Sprintln(values...))
}

func minuteOf(s sale) string { return time.Unix(s.Second/60*60, 0).UTC().Format(time.RFC3339) }

func TestPagesOfASelection(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 120, time.Hour)
	type key struct{ minute, user string }
	sums := map[key]int64{}
	for s := range sales(get[[]server.LedgerEntry](w, "ledger")...) {
		sums[key{minuteOf(s), s.User}] += s.Amount
	}
	const first, second, third = "1970-01-01T00:01:00Z", "1970-01-01T00:02:00Z", "1970-01-01T00:03:00Z"
	for selection, selects := range map[string]func(k key) bool{
		"":                                    func(key) bool { return true },
		"key=" + first:                        func(k key) bool { return k.minute == first },
		"key=" + first + "&key=bo":            func(k key) bool { return k == key{first, "bo"} },
		"key=" + first + "&prefix=bo":         func(k key) bool { return k.minute == first && strings.HasPrefix(k.user, "bo") },
		"key=" + first + "&from=bo%00&to=cy":  func(k key) bool { return k == key{first, "bo\x00x"} },
		"from=" + first + "&to=" + third:      func(k key) bool { return k.minute >= first && k.minute < third },
		"from=" + third + "&to=" + first:      func(key) bool { return false },
		"match=user=cy":                       func(k key) bool { return k.user == "cy" },
		"contains=ANN":                        func(k key) bool { return strings.Contains(k.user, "ann") },
		"windows=2":                           func(k key) bool { return k.minute >= second },
		"windows=1&match=user=bo&contains=00": func(k key) bool { return k == key{third, "bo"} },
	} {
		var want, got []string
		for k, sum := range sums {
			if selects(k) {
				want = append(want, fmt.Sprintln(k.minute, k.user+"\x00\x00", sum)) // the end of a user sorts first
			}
		}
		slices.Sort(want)
		for i := range want {
			want[i] = strings.TrimSpace(strings.Replace(want[i], "\x00\x00 ", " ", 1))
		}
		for cursor := server.RowID(nil); ; {
			page := get[server.Page](w, "states/minutes/rows?limit=4&cursor=%x&%s", []byte(cursor), selection)
			for _, row := range page.Rows {
				got = append(got, text(row.Cells))
			}
			cursor = page.Next
			if cursor == nil {
				break
			}
			w.equal("rows of a page that has a next", len(page.Rows), 4)
		}
		w.equal(selection, got, want)
		w.equal("download of "+selection, len(get[[]any](w, "states/minutes/download?format=json&%s", selection)), len(want))
	}
	if _, csv := w.call("GET states/totals/download?key=%3Dbob"); !strings.HasPrefix(string(csv), "user,amount\n'=bob,") {
		t.Errorf("a formula is not neutralized: %s", csv)
	}
}

func spans(ranges []server.LedgerRange) (all []string) {
	for _, r := range ranges {
		all = append(all, fmt.Sprintf("%s/%d [%d,%d)", r.Source, r.Partition, r.Start, r.End))
	}
	return all
}

func TestExplainAndDiff(t *testing.T) {
	t.Parallel()
	for method, keep := range map[string]bool{"replay": false, "changes": true} {
		w := newWorld(t, 0, 10*time.Millisecond, engine.WithLedger(engine.Ledger{KeepChanges: keep}))
		w.check(w.h.WaitFor(t.Context(), 4))
		saved := w.pause()
		w.call("POST savepoints")
		w.call("POST resume")
		w.check(w.h.WaitFor(t.Context(), saved+6))
		w.await("the first window expires", func() bool {
			return len(get[server.Page](w, "states/minutes/rows?key=1970-01-01T00:00:00Z").Rows) == 0
		})
		last := w.pause()
		ledger := get[[]server.LedgerEntry](w, "ledger")
		// history lists the changes to the sum of some sales, newest first.
		history := func(from batch.Txid, selects func(sale) bool) (all []string) {
			before, sum := "none", int64(0)
			for _, e := range ledger {
				for s := range sales(e) {
					if selects(s) {
						sum += s.Amount
					}
				}
				if after := fmt.Sprint(float64(sum)); sum > 0 && after != before {
					if e.Txid >= from {
						all = slices.Insert(all, 0, fmt.Sprint(e.Txid, " ", before, " ", after, " ", spans(e.Ranges)))
					}
					before = after
				}
			}
			return all
		}
		listed := func(changes []server.RowChange) (all []string) {
			for _, c := range changes {
				all = append(all, fmt.Sprint(c.Txid, " ", text(c.Before), " ", text(c.After), " ", spans(c.Ranges)))
			}
			return all
		}
		for _, from := range []batch.Txid{1, saved + 2} {
			x := get[server.Explanation](w, "states/totals/explain?key=rare&from=%d&limit=10000", from)
			w.equal(method, listed(x.Changes), history(from, func(s sale) bool { return s.User == "rare" }))
			w.equal("coverage", []any{x.Method, x.From, x.To, text(x.Current)}, []any{method, from, last, text(x.Changes[0].After)})
		}
		id := get[server.Page](w, "states/totals/rows?key=cy").Rows[0].ID
		x, want := get[server.Explanation](w, "states/totals/explain?id=%x&limit=2&from=1", []byte(id)), history(1, func(s sale) bool { return s.User == "cy" })
		w.equal("the newest two", []any{listed(x.Changes), x.Total}, []any{want[:2], len(want)})

		x = get[server.Explanation](w, "states/minutes/explain?key=1970-01-01T00:00:00Z&key=cy&from=1")
		w.equal("an expired row", []any{x.Changes[0].Op, text(x.Current), x.Changes[len(x.Changes)-1].Op}, "[expire none insert]")
		w.equal("before it expired", listed(x.Changes[1:]), history(1, func(s sale) bool { return s.User == "cy" && s.Second < 60 }))

		for _, txids := range [][2]batch.Txid{{0, 2}, {saved + 1, last - 1}, {last - 1, last}} {
			w.checkDiff(ledger, txids[0], txids[1])
		}

		w.checkRemoved(x.Changes[0])
		w.checkTimeouts(keep, id, last)

		// Kept changes do not depend on the code. A replay that differs must not be presented as history.
		w.bias.Store(1)
		for _, request := range []string{"GET states/totals/explain?key=cy", "GET states/totals/diff?from=1"} {
			if status, body := w.call(request); (status == http.StatusOK) != keep {
				t.Errorf("%s, %s with a changed function: %d %s", request, method, status, body)
			}
		}
	}
}

// checkDiff compares the diff of the state totals with the sums of the ledger's records.
func (w *world) checkDiff(ledger []server.LedgerEntry, from, to batch.Txid) {
	w.Helper()
	sums := [2]map[string]float64{{}, {}}
	for i, txid := range []batch.Txid{from, to} {
		for s := range sales(ledger[:txid]...) {
			sums[i][s.User] += float64(s.Amount)
		}
	}
	var got, want []string
	for _, user := range users {
		if was, now := sums[0][user], sums[1][user]; was == 0 && now > 0 {
			want = append(want, fmt.Sprint("added ", user, " <nil> ", now))
		} else if was != now {
			want = append(want, fmt.Sprint("changed ", user, " ", was, " ", now))
		}
	}
	for _, row := range get[struct{ Rows []server.Cells }](w, "states/totals/diff?from=%d&to=%d", from, to).Rows {
		got = append(got, text(row))
	}
	w.equal(fmt.Sprint("the diff of txids ", from, " and ", to), got, want)
}

// A client that applies the events to the rows that it read must have the state's rows at every event.
func TestChangesKeepAReplicaEqual(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 0, 10*time.Millisecond)
	w.check(w.h.WaitFor(t.Context(), 2))
	read := func() map[string]string {
		rows := map[string]string{}
		for _, row := range get[server.Page](w, "states/minutes/rows?match=user=cy&limit=10000").Rows {
			rows[string(row.ID)] = text(row.Cells)
		}
		return rows
	}
	at := w.pause()
	replica, rounds, drops := read(), 0, 0
	for name, data := range w.events("states/minutes/changes?match=user=cy&limit=10000") {
		var c server.Changes
		w.check(json.Unmarshal(data, &c))
		if name != "changes" || c.Reset != (rounds == 0) {
			t.Fatalf("round %d: %s %s", rounds, name, data)
		}
		for _, prefix := range c.Dropped {
			drops++
			maps.DeleteFunc(replica, func(id, _ string) bool { return strings.HasPrefix(id, string(prefix)) })
		}
		for _, row := range c.Rows {
			replica[string(row.ID)] = text(row.Cells)
		}
		if c.Txid < at { // every batch writes the state, so another event follows
			continue
		}
		w.equal(fmt.Sprint("the replica at txid ", c.Txid), replica, read())
		rounds++
		if rounds > 2 && drops > 0 {
			return
		}
		w.equal("the txid during a pause", w.h.Status().Txid, at)
		w.call("POST resume")
		w.check(w.h.WaitFor(t.Context(), at+5))
		at = w.pause()
	}
	t.Error("the stream ended")
}

func TestStreamsResetBeyondTheirLimitAndEndWithTheRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 0, time.Hour)
	var got []string
	for name, data := range w.events("states/totals/changes?limit=1") {
		if name == "changes" && !strings.Contains(string(data), `"reset":true,"dropped":[],"deleted":[],"rows":[]`) {
			t.Errorf("more rows than the limit changed: %s", data)
		}
		got = append(got, name)
		if len(got) == 2 {
			w.h.Drain()
		}
	}
	w.equal("events", slices.Compact(got), "[changes failure]")
}

func TestLedgerSearchAndRecords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 120, time.Hour)
	ledger := get[[]server.LedgerEntry](w, "ledger")
	var listed, want []batch.Txid
	for to := batch.Txid(len(ledger)); to > 0; to = listed[len(listed)-1] - 1 {
		for _, b := range get[server.Batches](w, "batches?limit=4&to=%d", to).Batches {
			listed = append(listed, b.Txid)
		}
	}
	for _, e := range ledger {
		want = slices.Insert(want, 0, e.Txid)
		found := get[server.LedgerEntry](w, "batches/find?time=%s", url.QueryEscape(e.Committed.Format(time.RFC3339Nano)))
		if next := int(found.Txid); !found.Committed.Equal(e.Committed) || next < len(ledger) && !ledger[next].Committed.After(e.Committed) {
			t.Errorf("the last batch at the commit of txid %d is not %d", e.Txid, found.Txid)
		}
		for _, r := range e.Ranges {
			for _, offset := range []int64{r.Start, r.End - 1} {
				w.equal("by offset", get[server.LedgerEntry](w, "batches/find?partition=%d&offset=%d", r.Partition, offset).Txid, e.Txid)
			}
			got := get[server.Records](w, "batches/%d/records?partition=%d&offset=%d&limit=1", e.Txid, r.Partition, r.End-1)
			w.equal("the last record", []any{got.Records[0].Value.Text, got.More}, []any{string(saleJSON(r.Partition, r.End-1)), false})
		}
		got := get[server.Records](w, "batches/%d/records?limit=3", e.Txid)
		w.equal("a page of records", []any{len(got.Records), got.More}, []any{min(3, e.Records), e.Records > 3})
	}
	w.equal("batches", listed, want)
	for _, query := range []string{"partition=0&offset=60", "partition=2&offset=0", "time=2001-01-01T00:00:00Z"} {
		status, _ := w.call("GET batches/find?" + query)
		w.equal(query, status, http.StatusNotFound)
	}
}

func TestRejectedRowsAndDeadLetters(t *testing.T) {
	t.Parallel()
	places := func(rows []server.RejectedRow) (all []string) {
		for _, r := range rows {
			all = append(all, fmt.Sprintf("%d@%d:%s:%s", r.Partition, r.Offset, r.Kind, r.Value.Text[:3]))
		}
		return all
	}
	w := newWorld(t, 80, time.Hour)
	first := get[server.RejectedRows](w, "rejected?limit=3")
	rest := get[server.RejectedRows](w, "rejected?cursor=%x", []byte(first.Next))
	w.equal("rejected", []any{places(first.Rows), places(rest.Rows)}, "[[0@16:bad:not 0@33:bad:not 1@16:bad:not] [1@33:bad:not]]")
	w.equal("late", get[server.RejectedRows](w, "rejected?kind=late").Rows, "[]")

	w = newWorld(t, 80, time.Hour, engine.OnBadRecord(engine.DeadLetter), engine.WithDeadLimit(engine.DeadLimit{Count: 9}),
		engine.DeadLetters(filesink.DeadLetters(t.TempDir())))
	dead := get[server.DeadLetters](w, "dead-letters?limit=1")
	w.equal("dead letters", []any{dead.Total, len(dead.Rows), dead.Rows[0].Offset}, "[4 1 33]")
	if !slices.ContainsFunc(get[server.Graph](w, "graph").Edges, func(e server.Edge) bool { return e.To == "sink:dead_letters" && e.Rows == 4 }) {
		t.Error("the graph has no edge with the dead letters")
	}
}

func TestGraphAndHistoryAgreeWithTheLedger(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 120, time.Hour)
	ledger := get[[]server.LedgerEntry](w, "ledger")
	var writes int64
	for _, e := range ledger {
		keys := map[string]bool{}
		for s := range sales(e) {
			keys[s.User] = true
		}
		writes += int64(len(keys))
	}
	g, nodes := get[server.Graph](w, "graph"), map[string]server.Node{}
	var edges []string
	for _, n := range g.Nodes {
		nodes[n.ID] = n
	}
	for _, e := range g.Edges {
		edges = append(edges, nodes[e.From].Kind+">"+nodes[e.To].Kind)
	}
	slices.Sort(edges)
	w.equal("edges", edges, "[operator>state operator>state source>operator source>operator]")
	w.equal("rows", []any{nodes["source:in"].Rows, nodes["state:totals"].Rows, *nodes["state:totals"].Keys}, []any{120, writes, len(users)})

	var batches int64
	w.await("the history has all batches", func() bool {
		batches = 0
		for _, s := range get[server.History](w, "history").Samples {
			batches += s.Batches
		}
		return batches >= int64(len(ledger))
	})
	w.equal("batches in the history", batches, len(ledger))
}

func TestVerifyReportsItsOutcome(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 60, time.Hour)
	verify := func() (v server.Verification) {
		w.call("POST verify")
		w.await("the verification ends", func() bool {
			v = get[server.Verification](w, "verify")
			return v.State != "running"
		})
		return v
	}
	v, last := verify(), w.h.Status().Txid
	w.equal("verification", []any{v.State, v.Records, v.Batches, v.Total, v.To}, []any{"passed", 60, last, last, last})
	w.bias.Store(1)
	v = verify()
	if v.State != "different" || !strings.Contains(v.Difference, "txid 1") {
		t.Errorf("with a changed function: %+v", v)
	}
}
