package replay

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// unfinishedFiles is a fileReader whose files had more bytes after each range.
type unfinishedFiles struct{ hasRecord bool }

func (unfinishedFiles) HadBytesAfter(batch.Position) bool { return true }

func (f unfinishedFiles) HasRecordAfter(context.Context, batch.Position) bool { return f.hasRecord }

func TestAFileMayBeBegunInTheMiddleOfAnEarlierOne(t *testing.T) {
	joined := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	day1 := batch.Partition{Source: "s", Topic: "day1"}
	day2 := batch.Partition{Source: "s", Topic: "day2"}
	for name, c := range map[string]struct {
		ranges                           []batch.Partition
		modified                         time.Duration // the time of day1, from when day2 joined
		wasOrdered, hasRecord, isRefused bool
	}{
		"a cut-off line":                {ranges: []batch.Partition{day1, day2}, modified: -time.Hour},
		"an unread record":              {ranges: []batch.Partition{day1, day2}, modified: time.Hour, hasRecord: true, isRefused: true},
		"growing logs, in order":        {ranges: []batch.Partition{day1, day2, day1}, modified: time.Hour, wasOrdered: true},
		"an appended record, in order":  {ranges: []batch.Partition{day1, day2}, modified: time.Hour, wasOrdered: true, hasRecord: true},
		"files that were read together": {ranges: []batch.Partition{day1, day2, day1}, modified: time.Hour, isRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			entries := func(yield func(txstate.Entry, error) bool) {
				for i, p := range c.ranges {
					e := txstate.Entry{Txid: batch.Txid(i + 1), Time: joined, Ranges: make([]txstate.RangeEntry, 1)}
					e.Ranges[0].Partition = p
					if i == 0 {
						e.Joined = []batch.Position{{Partition: day1}, {Partition: day2}}
					}
					if !yield(e, nil) {
						return
					}
				}
			}
			all := []emitter.Survey{{Partition: day1, Modified: joined.Add(c.modified)}, {Partition: day2, Turn: 1, Modified: joined}}
			history := fileHistory{entries: entries, wasOrdered: func(*txstate.Entry) bool { return c.wasOrdered }}
			if _, err := checkFileOrder(t.Context(), unfinishedFiles{c.hasRecord}, all, history); (err != nil) != c.isRefused {
				t.Errorf("got the error %v, want a refusal: %t", err, c.isRefused)
			}
		})
	}
}

func TestANewAggregateFunctionMayNeedANewOrder(t *testing.T) {
	sum := &state.Schema{Values: []state.Column{{Agg: "sum"}}}
	sumAndLast := &state.Schema{Values: []state.Column{{Agg: "sum"}, {Agg: "last"}}}
	if hasOperationsOf(sum, sumAndLast) {
		t.Error("a sum counts as having needed the order of last")
	}
	if !hasOperationsOf(sumAndLast, sumAndLast) {
		t.Error("a state lacks its own operations")
	}
}
