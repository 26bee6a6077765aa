package command

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/txstate"
)

// replayProgress shows the progress of a replay: as a bar on a terminal, and otherwise as a periodic line.
type replayProgress struct {
	w                       io.Writer
	tty                     bool
	total, batches, records atomic.Int64
	done                    chan struct{}
	shown                   sync.WaitGroup
}

// newReplayProgress follows the replay that is run with o.
func newReplayProgress(w io.Writer, o *replay.Options) *replayProgress {
	p := &replayProgress{w: w, tty: isTerminal(w), done: make(chan struct{})}
	o.Begins = func(batches int64) {
		if batches > 0 && p.total.Add(batches) == batches { // explaining a difference may replay more batches
			p.shown.Go(p.follow)
		}
	}
	o.Committed = func(e *txstate.Entry) {
		p.batches.Add(1)
		p.records.Add(e.Counts.Read)
	}
	return p
}

func (p *replayProgress) figures() string {
	return fmt.Sprintf("%s of %s batches, %s records", phrase.Int(p.batches.Load()), phrase.Int(p.total.Load()), phrase.Int(p.records.Load()))
}

func (p *replayProgress) follow() {
	every, show := plainEvery, func() { fmt.Fprintln(p.w, "replayed", p.figures()) }
	if p.tty {
		pool, bar := newBar(p.w, "replay", p.figures)
		defer pool.Wait()
		defer bar.Abort(true)
		every, show = redraw, func() {
			bar.SetTotal(p.total.Load(), false)
			bar.SetCurrent(p.batches.Load())
		}
	}
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		select {
		case <-p.done:
			return
		case <-t.C:
			show()
		}
	}
}

func (p *replayProgress) stop() {
	close(p.done)
	p.shown.Wait()
}

// watchReplay is an admin.Progress.
func (c console) watchReplay(o *replay.Options) (stop func()) {
	return newReplayProgress(c.err, o).stop
}
