package kafkasink

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

func TestTheTailsOfManyPartitionsAreCommittedInSmallRequests(t *testing.T) {
	const partitions = 600
	e := newElecting(t)
	e.must(e.cluster.CreateTopic("wide", partitions, nil))
	e.cfg.Topic = "wide"
	e.cluster.ControlKey(int16(kmsg.TxnOffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		if size := len(req.AppendTo(nil)); size > 32<<10 {
			t.Errorf("a request has %d bytes", size)
		}
		return nil, nil, false
	})
	var records []sink.Record
	for i := range 20 * partitions {
		records = append(records, sink.Record{Key: fmt.Append(nil, i), Timestamp: sink.NoTimestamp})
	}
	s := e.claimed()
	e.must(s.Prepare(t.Context(), &sink.Output{Txid: 1, Epoch: 1, Time: time.Now(), Parts: []sink.Part{{Records: records}}}))
	e.must(s.Commit(t.Context()))
	if got := len(e.claimed().watch.all()); got != partitions {
		t.Errorf("the next run finds %d tails, want %d", got, partitions)
	}
}

func TestAnEpochThatEndsAtZeroIsCheckedAgainstTheLog(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	e.must(e.send(s, 1, "out"))
	e.electWithEpochEnd(0)
	e.must(e.send(s, 3, "out"))

	// After a real loss, a record of the new leader has the offset of the tail.
	p := topicPartition{"out", 1}
	replaced := s.watch.of(p)
	replaced.Epoch--
	s.watch.committed(tails{p: replaced})
	e.lost(e.send(s, 5, "out"), "truncated at offset 0")
}

func TestOffsetsThatBeginAgainShowARecreatedTopic(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	s.watch.committed(tails{{"out", 1}: {End: 100, Txid: 1}})
	if err := e.send(s, 3, "out"); !errors.Is(err, sinkport.ErrRecreated) {
		t.Errorf("got %v, want a recreated topic", err)
	}
}
