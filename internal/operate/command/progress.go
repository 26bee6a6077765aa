package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/txstate"
)

// progress shows the progress of a run: as a bar on a terminal, and otherwise as a periodic line.
type progress struct {
	w     io.Writer
	name  string
	obs   *observer
	began time.Time
	tty   bool

	pool *mpb.Progress
	bar  *mpb.Bar

	mu      sync.Mutex
	stopped chan struct{}
	once    sync.Once
	took    time.Duration // valid after stop
	worker  string        // shown instead of the figures until stop; see showCluster
}

const (
	redraw     = 200 * time.Millisecond
	plainEvery = 5 * time.Second
)

func newProgress(w io.Writer, name string, obs *observer) *progress {
	p := &progress{w: w, name: name, obs: obs, began: time.Now(), stopped: make(chan struct{})}
	if isTerminal(w) {
		p.draw()
	}
	return p
}

// draw makes the bar.
func (p *progress) draw() {
	p.tty = true
	p.pool, p.bar = newBar(p.w, p.name, p.figures)
}

// newBar draws a bar between a name and statistics until the bar is aborted.
func newBar(w io.Writer, name string, figures func() string) (*mpb.Progress, *mpb.Bar) {
	pool := mpb.New(mpb.WithOutput(safetext.Unwrap(w)), mpb.WithAutoRefresh(), mpb.WithRefreshRate(redraw))
	return pool, pool.New(0, mpb.BarStyle().Lbound("").Filler("█").Tip("█").Padding("░").Rbound(""),
		mpb.BarWidth(32),
		mpb.PrependDecorators(decor.Name(name+"  ")),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return "  " + figures() })),
		mpb.BarRemoveOnComplete())
}

// logs returns a writer for logs that does not disturb the bar.
func (p *progress) logs() io.Writer { return safetext.NewWriter(logs{p}) }

type logs struct{ p *progress }

// Write writes above the bar, as long as there is one.
func (l logs) Write(b []byte) (int, error) {
	if l.p.tty {
		n, err := l.p.pool.Write(b)
		if _, gone := errors.AsType[mpb.ErrDone[*mpb.Progress]](err); !gone {
			return n, err
		}
	}
	return l.p.w.Write(b)
}

// follow shows progress until the run ends.
func (p *progress) follow(h *engine.Handle) {
	every := plainEvery
	if p.tty {
		every = redraw
	}
	t := time.NewTicker(every)
	defer t.Stop()
	var last int64
	for {
		select {
		case <-h.Done():
			return
		case <-p.stopped:
			return
		case <-t.C:
		}
		if c := h.Cluster(); c != nil {
			p.showCluster(c, h.Status().Txid)
		}
		if !p.tty {
			if n := p.obs.batches.Load(); n != last {
				last = n
				fmt.Fprintln(p.w, p.line())
			}
			continue
		}
		var done, total int64
		for _, s := range h.Status().Partitions {
			if s.Committed >= 0 && s.End >= 0 {
				done += s.Committed
				total += max(s.End, s.Committed)
			}
		}
		p.bar.SetTotal(max(total, 1), false)
		p.bar.SetCurrent(done)
	}
}

// showCluster replaces the figures in a worker that is not the master, because only the master counts records.
func (p *progress) showCluster(c *engine.ClusterStatus, txid batch.Txid) {
	text := ""
	if c.Master != c.Worker {
		text = fmt.Sprintf("%d of %d slots  master %s  committed txid %d",
			len(c.Owned), len(c.Slots), safetext.Escape(cmp.Or(c.Master, "unknown")), txid)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.worker = text
}

func (p *progress) stop() {
	p.once.Do(func() {
		p.mu.Lock()
		p.took = time.Since(p.began)
		p.mu.Unlock()
		close(p.stopped)
		if p.tty {
			p.bar.Abort(true)
			p.pool.Wait()
		}
	})
}

func (p *progress) line() string { return p.name + "  " + p.figures() }

func (p *progress) figures() string {
	p.mu.Lock()
	took, worker := p.took, p.worker
	p.mu.Unlock()
	if took == 0 && worker != "" {
		return worker
	}
	if took == 0 {
		took = time.Since(p.began)
	}
	n := p.obs.records.Load()
	rate := int64(float64(n) / max(took.Seconds(), 1e-3))
	return fmt.Sprintf("%s records  %s batches  %s/s  committed txid %d", phrase.Int(n), phrase.Int(p.obs.batches.Load()), phrase.Int(rate), p.obs.txid.Load())
}

// observer counts for the progress bar.
type observer struct {
	records atomic.Int64
	batches atomic.Int64
	txid    atomic.Uint64
}

func (o *observer) Resumed(txid batch.Txid) { o.txid.Store(uint64(txid)) }

func (o *observer) Begun(batch.Txid, batch.Attempt) {}

func (o *observer) Failed(error) {}

func (o *observer) Committed(e *txstate.Entry) {
	o.records.Add(e.Counts.Read)
	o.batches.Add(1)
	o.txid.Store(uint64(e.Txid))
}
