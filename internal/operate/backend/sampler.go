package backend

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
)

const (
	sampleEvery = time.Second
	keptSamples = 15 * 60
	// rateSamples is the number of intervals over which the graph's rates are taken.
	rateSamples = 10
)

// sampler keeps the recent history of a run. It only reads totals, so its cost does not grow with the throughput.
type sampler struct {
	stop    func()
	replica replica

	mu       sync.Mutex // guards the fields below
	samples  []server.Sample
	readings []reading // the last rateSamples+1, oldest first; never empty
}

// reading holds the totals at one time.
type reading struct {
	at time.Time
	exec.Profile
	followed bool // the totals come from the ledger, which says nothing about operators
}

func (s *sampler) read(h *engine.Handle) reading {
	if f := s.replica.get(); f != nil && h.Status().Role == engine.Standby {
		return reading{at: time.Now(), Profile: f.totals, followed: true}
	}
	return reading{at: time.Now(), Profile: run.Of(h).Profile()}
}

// baseline returns the totals to subtract from those of a later reading. They are zero if a new term has begun since.
func (r reading) baseline(later reading) exec.Profile {
	if r.Plan != later.Plan || r.followed != later.followed || r.Batches > later.Batches {
		return exec.NewProfile(later.Plan)
	}
	return r.Profile
}

func startSampler(h *engine.Handle) *sampler {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	start := reading{at: h.Status().Began, Profile: exec.NewProfile(run.Of(h).Plan())}
	s := &sampler{readings: []reading{start}, stop: func() {
		cancel()
		running.Wait()
	}}
	running.Go(func() {
		tick := time.NewTicker(sampleEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				s.replica.poll(ctx, h)
				s.add(s.read(h), new(s.replica.status(h)), masterSummary(h))
			case <-ctx.Done():
				return
			}
		}
	})
	return s
}

// add takes a sample. master is nil unless another process is the master of the run's cluster.
func (s *sampler) add(now reading, st *engine.Status, master *summary) {
	resident, heap := memory()
	s.mu.Lock()
	defer s.mu.Unlock()
	sample := sampleOf(s.readings[len(s.readings)-1], now, st)
	sample.Memory, sample.Heap = resident, heap
	if master != nil { // the ledger has neither the sources' ends nor the time of commits
		sample.Lag = master.Lag
		if sample.BatchSeconds != nil {
			sample.BatchSeconds.Commit = cmp.Or(master.BatchSeconds, &master.Status.BatchSeconds).Commit
		}
	}
	s.samples = append(s.samples[max(0, len(s.samples)+1-keptSamples):], sample)
	if last := s.readings[len(s.readings)-1]; last.Plan != now.Plan { // the readings would keep earlier plans in memory
		s.readings = []reading{{at: last.at, Profile: last.baseline(now)}}
	}
	s.readings = append(s.readings[max(0, len(s.readings)-rateSamples):], now)
}

// latest returns a copy of the newest sample, or nil before the first.
func (s *sampler) latest() *server.Sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.samples) == 0 {
		return nil
	}
	return new(s.samples[len(s.samples)-1])
}

func (s *sampler) oldest() reading {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.readings[0]
}

// perSecond divides by the time between two readings.
func perSecond(amount float64, before, now reading) float64 {
	return max(amount, 0) / max(now.at.Sub(before.at), time.Millisecond).Seconds()
}

func sampleOf(before, now reading, st *engine.Status) server.Sample {
	was := before.baseline(now)
	s := server.Sample{
		Time: now.at.UTC(), Txid: st.Txid, Batches: now.Batches - was.Batches,
		Records:  perSecond(float64(now.Records-was.Records), before, now),
		Bytes:    perSecond(float64(now.Bytes-was.Bytes), before, now),
		Rejected: perSecond(float64(now.Rejected-was.Rejected), before, now),
	}
	if n := time.Duration(s.Batches); n > 0 {
		s.BatchSeconds = new(server.PhaseSecondsOf(txstate.Durations{
			Plan: (now.Took.Plan - was.Took.Plan) / n, Read: (now.Took.Read - was.Took.Read) / n,
			Process: (now.Took.Process - was.Took.Process) / n, Commit: (now.Took.Commit - was.Took.Commit) / n,
		}))
	}
	var total int64
	for i := range st.Partitions {
		if lag := st.Partitions[i].Lag(); lag >= 0 {
			total, s.Lag = total+lag, &total
		}
	}
	if st.Last == nil {
		return s
	}
	for _, w := range st.Last.Watermarks {
		delay := max(0, now.at.Sub(time.Unix(0, w.Time)).Seconds())
		if w.Time != txstate.NoTime && (s.WatermarkDelay == nil || delay > *s.WatermarkDelay) {
			s.WatermarkDelay = &delay
		}
	}
	return s
}

// memory returns the resident size of the process, or where that is unknown the Go runtime's, and the heap's.
func memory() (resident, heap int64) {
	m := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(m)
	resident, heap = int64(m[0].Value.Uint64()-m[1].Value.Uint64()), int64(m[2].Value.Uint64())
	if statm, err := os.ReadFile("/proc/self/statm"); err == nil {
		var size, pages int64
		if _, err := fmt.Sscan(string(statm), &size, &pages); err == nil {
			resident = pages * int64(os.Getpagesize())
		}
	}
	return resident, heap
}

// History implements server.Monitor.
func (b *Backend) History(after time.Time) server.History {
	s := b.sampler
	s.mu.Lock()
	defer s.mu.Unlock()
	first := len(s.samples)
	for first > 0 && s.samples[first-1].Time.After(after) {
		first--
	}
	return server.History{
		Interval: sampleEvery.Seconds(), MemoryLimit: b.h.MemoryLimit(),
		Samples: append([]server.Sample{}, s.samples[first:]...),
	}
}
