package inbox

import (
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// A standby cannot tell which offsets cover a server's commits, because the leader assigns them. It has no connection to
// the leader either. So it sends a mark through the server's stream, and the leader answers in the inbox's note, which
// the journal brings to the standby.

// markAnswer is the result of a call of Inbox.Ends that began after a mark had arrived.
type markAnswer struct {
	Mark uint64           `json:"mark"` // the mark's position in the server's stream
	Ends map[string]int64 `json:"ends"` // by source
}

// marks holds the position of the latest mark that has not been answered. Its answer serves the earlier ones too.
type marks chan uint64

func (m marks) put(position uint64) {
	for {
		select {
		case m <- position:
			return
		case <-m:
		}
	}
}

// answerMarks answers marks in the background, until stop is called.
func (in *Inbox) answerMarks(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case mark := <-in.marks:
				in.cfg.Awaited()
				_ = in.answer(ctx, mark) // the receiver or a batch reports the cause, and the standby asks again
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (in *Inbox) answer(ctx context.Context, mark uint64) error {
	ends, err := in.Ends(ctx)
	if err != nil {
		return err
	}
	a := markAnswer{Mark: mark, Ends: map[string]int64{}}
	for partition, end := range ends { // order: a map is made
		a.Ends[partition.Source] = end
	}
	return in.writeAhead(ctx, func(n *note) { n.Answer = a })
}

const (
	answerPoll = 10 * time.Millisecond
	// markAgain is the time after which a mark is repeated. A leader that was starting or stopping may have missed it.
	markAgain = time.Second
)

// AskEnds is Inbox.Ends for a standby. sources are those of the server, and store returns the standby's copy of the
// journal. The result lacks the sources that the leader does not have.
func AskEnds(
	ctx context.Context, server receiver.Marker, sources []*plan.Received, store func() (*pebblestate.DB, error),
) (map[batch.Partition]int64, error) {
	var mark, earlier uint64 // the positions of our first mark, and of the one that had been answered before
	var marked time.Time
	for {
		db, err := store()
		if err != nil {
			return nil, err
		}
		notes, err := notesOf(ctx, db)
		if err != nil {
			return nil, err
		}
		n := notes[sources[0].Server.Name()]
		// The earlier answer can have a higher position, if the server has failed over since.
		if mark != 0 && n.Answer.Mark >= mark && n.Answer.Mark != earlier {
			return n.Answer.endsOf(sources), nil
		}
		if time.Since(marked) >= markAgain { // clock: it only times a repetition
			position, err := server.Mark(ctx, receiver.Saved{State: n.State})
			if err != nil {
				return nil, err
			}
			if mark == 0 || position < mark {
				mark, earlier = position, n.Answer.Mark
			}
			marked = time.Now() // clock: it only times a repetition
		}
		if err := delay.Sleep(ctx, answerPoll); err != nil {
			return nil, err
		}
	}
}

func (a markAnswer) endsOf(sources []*plan.Received) map[batch.Partition]int64 {
	ends := map[batch.Partition]int64{}
	for _, s := range sources {
		if end, ok := a.Ends[s.Table.Source]; ok {
			ends[s.Partition()] = end
		}
	}
	return ends
}
