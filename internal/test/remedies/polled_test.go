package remedies

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/polled"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/state/sqlstate"
)

// letters is a partition with a record for each letter of text from start on.
type letters struct {
	identity string
	start    int64
	text     string
}

// letterLog is a polled.Log with one partition.
type letterLog struct{ atomic.Pointer[letters] }

func (l *letterLog) Partitions(context.Context) ([]polled.Partition, error) {
	now := l.Load()
	return []polled.Partition{{Start: now.start, End: int64(len(now.text)), Identity: now.identity}}, nil
}

func (l *letterLog) Read(_ context.Context, _ int32, start, _ int64) ([]batch.Record, error) {
	return []batch.Record{{Offset: start, Value: []byte{l.Load().text[start]}}}, nil
}

// countingLetters returns a project in Go that has committed "aa". Its state is written through to database one.
func countingLetters(t *testing.T) (*project, *letterLog) {
	log := &letterLog{}
	log.Store(&letters{identity: "first", text: "aa"})
	pipeline := engine.New("p")
	p := &project{t: t, dir: t.TempDir(), pipeline: "p", inGo: []*engine.Pipeline{pipeline}}
	read := engine.From(pipeline, "events", polled.New("letters", log), codec.String())
	byLetter := engine.GroupBy(read, func(k string) string { return k }, "k")
	engine.Aggregate(byLetter, "totals", agg.Count[string]("n"), sqlstate.SQLite(p.database("one")))
	p.run().succeeds()
	return p, log
}

func TestRemedyForOutOfRangeInAPolledLog(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "first", start: 3, text: "aabc"})
	p.run().fails(batch.CodeOutOfRange).follow("offsets reset").succeeds()
	p.continuesWith("a,2 c,1")
}

func TestRemedyForTopicChangedInAPolledLog(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "second", text: "bbb"})
	p.run().fails(batch.CodeTopicChanged).follow("offsets reset").succeeds()
	p.continuesWith("a,2 b,3")
}

func TestRemedyForLogTruncatedInAPolledLog(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "first", text: "a"})
	p.run().fails(batch.CodeLogTruncated).follow("offsets reset").succeeds()
	log.Store(&letters{identity: "first", text: "ab"})
	p.continuesWith("a,2 b,1")
}

func TestRemedyForLogTruncatedSkipsNoUncommittedRecord(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "first", text: "aabb"})
	p.leaveRecorded("one")
	p.deliverExcept()
	log.Store(&letters{identity: "first", text: "aab"})
	p.run().fails(batch.CodeUnreplayable).follow("abandon").succeeds()
	p.continuesWith("a,2 b,1")
}

func TestRemedyForUnreplayableBatchOfAPolledLog(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "first", text: "aabb"})
	p.leaveRecorded("one")
	p.deliverExcept()
	log.Store(&letters{identity: "first", text: "aacc"})
	p.run().fails(batch.CodeUnreplayable).follow("abandon").succeeds()
	p.continuesWith("a,2 c,2")
	p.tableHolds("one", "a,2 c,2")
}

func TestRemedyForSinkAheadOfAnAbandonedBatch(t *testing.T) {
	t.Parallel()
	p, log := countingLetters(t)
	log.Store(&letters{identity: "first", text: "aab"})
	p.leaveRecorded("one")
	p.deliverExcept()
	_, err := admin.AbandonWithout(t.Context(), admin.Target{Pipeline: p.inGo[0], DataDir: p.path("data")}, "totals")
	p.check(err)
	p.tableHolds("one", "a,2 b,1")

	log.Store(&letters{identity: "first", text: "aac"})
	p.run().fails(batch.CodeSinkAhead).follow("run").succeeds()
	p.continuesWith("a,2 c,1")
	p.tableHolds("one", "a,2 c,1")
}
