package hotkey

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// wantedSamples is about how many samples the recent rows of an exchange get. The standard error of a fraction is then
// about two percentage points at most. A burst of n rows has wantedSamples * ln(n) samples at most.
const wantedSamples = 512

// Pace decides how often the tasks of one process sample the rows of each exchange. It is safe for concurrent use.
type Pace struct {
	watched []bool
	rows    []atomic.Int64 // an estimate of each exchange's recent rows

	mu     sync.Mutex   // serializes changes of period; a leaf
	period atomic.Int64 // the latest batch time, in half-lives since 1970
}

// NewPace returns a pace for a plan. watched says for each exchange whether its rows are sampled.
func NewPace(watched []bool) *Pace {
	return &Pace{watched: watched, rows: make([]atomic.Int64, len(watched))}
}

// advance halves the recent rows for each period that has begun since the last call.
func (p *Pace) advance(period int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	passed := period - p.period.Load()
	if passed <= 0 {
		return
	}
	for i := range p.rows {
		p.rows[i].Store(p.rows[i].Load() >> passed)
	}
	p.period.Store(period)
}

// Sampler samples the rows of one task after another. A nil Sampler samples nothing.
type Sampler struct {
	pace    *Pace
	period  int64 // that of the pace when gaps was last cleared
	gaps    []gap // by exchange
	samples Samples
}

// gap is the distance to the next sample of an exchange. It lasts from task to task, so a small task draws no number.
type gap struct {
	left   int64 // the rows before the sample
	stride int64 // the rows that the sample stands for; 0 if no gap has been drawn
}

// NewSampler returns a sampler for one goroutine at a time.
func (p *Pace) NewSampler() *Sampler { return &Sampler{pace: p, gaps: make([]gap, len(p.watched))} }

// Begin starts a task of a batch with the given timestamp.
func (s *Sampler) Begin(batchTime time.Time) {
	if period := batchTime.Unix() / int64(HalfLife/time.Second); period > s.period {
		s.pace.advance(period)
		s.period = period
		clear(s.gaps) // a gap from a backlog would last for hours of live input
	}
}

// Row counts one row for an exchange, and samples it if its turn has come.
func (s *Sampler) Row(exchange int, key []byte) {
	if s.Skip(exchange, 1) == 0 {
		s.Take(exchange, key)
	}
}

// Skip counts those of the next n rows for an exchange that come before its next sample, and returns their number. If
// that is less than n, the caller must pass the following row to Take.
func (s *Sampler) Skip(exchange, n int) int {
	if s == nil {
		return n
	}
	g := &s.gaps[exchange]
	if g.stride == 0 {
		s.draw(exchange)
	}
	skipped := min(g.left, int64(n))
	g.left -= skipped
	return int(skipped)
}

// Take samples a row, given its encoded key. It keeps no reference to the key.
func (s *Sampler) Take(exchange int, key []byte) {
	stride := s.gaps[exchange].stride
	s.samples = s.samples.append(exchange, stride, key)
	s.pace.rows[exchange].Add(stride)
	s.draw(exchange)
}

// draw chooses the next gap. Its geometric distribution gives each row the probability 1/stride.
func (s *Sampler) draw(exchange int) {
	g := gap{stride: max(s.pace.rows[exchange].Load()/wantedSamples, 1)}
	switch {
	case !s.pace.watched[exchange]:
		g.left = math.MaxInt64
	case g.stride > 1:
		g.left = int64(rand.ExpFloat64() / -math.Log1p(-1/float64(g.stride))) // clock: no result depends on a sample
	}
	s.gaps[exchange] = g
}

// Finish returns the samples of the task, or nil if it has none.
func (s *Sampler) Finish() Samples {
	taken := s.samples
	s.samples = nil
	return taken
}
