package runner_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/coordinator/runner"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/txstate"
)

const (
	period    = 100 * time.Millisecond
	roundTrip = 700 * time.Microsecond
	fetchSize = 500
)

// broker holds records until a source fetches them into a stream, as Kafka's fetcher does.
type broker struct {
	into  *stream
	pacer *pace.Pacer
	grown chan struct{}

	mu      sync.Mutex
	records []time.Time
	fetches int
}

func (b *broker) write(records int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range records {
		b.records = append(b.records, time.Now())
	}
	notify(b.grown)
}

// take returns the records of one fetch.
func (b *broker) take() (records []time.Time, hasMore bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := min(len(b.records), fetchSize)
	records, b.records = b.records[:n], b.records[n:]
	b.fetches += min(n, 1)
	return records, len(b.records) > 0
}

func (b *broker) fetch(ctx context.Context) {
	for sleep(ctx, roundTrip) == nil {
		records, hasMore := b.take()
		if len(records) == 0 {
			select {
			case <-b.grown:
			case <-ctx.Done():
			}
			continue
		}
		b.into.mu.Lock()
		b.into.pending = append(b.into.pending, records...)
		b.into.mu.Unlock()
		notify(b.into.ready)
		if hasMore {
			b.pacer.Behind()
		} else {
			b.pacer.Rest(ctx)
		}
	}
}

// paced is a running pipeline that reads two brokers.
type paced struct {
	*stream
	pacer   *pace.Pacer
	brokers [2]*broker
}

func runPaced(t *testing.T, interval time.Duration, test func(*testing.T, *paced)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stream{fake: newFake(0), perBatch: 1 << 20, committed: make(chan struct{}, 1)}
		s.process = func(ctx context.Context, _ *batch.Batch) error { return sleep(ctx, 310*time.Microsecond) }
		s.commit = func(ctx context.Context, _ []*batch.Batch) error { return sleep(ctx, 3*time.Millisecond) }
		p := &paced{stream: s, pacer: new(pace.Pacer)}
		cfg := runner.Config{
			Coordinator: coordinator.Config{Interval: interval}, Snapshot: txstate.Snapshot{Epoch: 1}, Executor: s,
			Pacer: p.pacer, Period: max(period, min(interval, time.Second)),
		}
		r, err := runner.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		for i := range p.brokers {
			p.brokers[i] = &broker{into: s, pacer: p.pacer, grown: make(chan struct{}, 1)}
			go p.brokers[i].fetch(t.Context())
		}
		ended := make(chan error, 1)
		go func() { ended <- r.Run(t.Context()) }()
		synctest.Wait()
		test(t, p)
		r.Drain()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// feed writes a thousand records a second.
func (p *paced) feed(d time.Duration) {
	for i := range int(d / time.Millisecond) {
		p.brokers[i%2].write(1)
		time.Sleep(time.Millisecond)
	}
}

// cost describes the time since the last call of measure.
type cost struct {
	records, batches, fetches int
	longestWait               time.Duration
}

func (p *paced) measure() (c cost) {
	synctest.Wait()
	p.mu.Lock()
	c = cost{records: len(p.waits), batches: p.batches, longestWait: slices.Max(append(p.waits, 0))}
	p.waits, p.batches = nil, 0
	p.mu.Unlock()
	for _, b := range p.brokers {
		b.mu.Lock()
		c.fetches += b.fetches
		b.fetches = 0
		b.mu.Unlock()
	}
	return c
}

// settle feeds the pipeline until it has a rhythm, and stops in the middle of a period.
func (p *paced) settle(t *testing.T) {
	p.feed(time.Second + period/2)
	if p.pacer.FetchedAt(time.Now()).Equal(time.Now()) {
		t.Fatal("no source rests")
	}
	p.measure()
}

func TestASteadyStreamHasOneBatchAndOneFetchInAPeriod(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		p.feed(100 * period)
		if c := p.measure(); c.batches > 100 || c.fetches > 2*111 || c.records < 9900 || c.longestWait > period+5*time.Millisecond {
			t.Errorf("%+v", c)
		}
	})
}

func TestASourceThatDoesNotRestHasOneBatchInAPeriod(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		for range 10_000 {
			p.write(1)
			time.Sleep(997 * time.Microsecond)
		}
		if c := p.measure(); c.batches > 100+20 || c.records < 9900 || c.longestWait > period {
			t.Errorf("%+v", c)
		}
	})
}

func TestAnIntervalPacesFetching(t *testing.T) {
	for interval, fetches := range map[time.Duration]int{time.Second: 2 * 31, 5 * time.Second: 2 * 37} {
		runPaced(t, interval, func(t *testing.T, p *paced) {
			p.feed(2 * interval)
			p.measure()
			defer p.pacer.Attend()() // no batch could start sooner for a reader
			p.feed(30 * time.Second)
			c := p.measure()
			fetches += 2 * 30 // a second has more records than one fetch
			if c.batches != int(30*time.Second/interval) || c.fetches > fetches || c.longestWait > interval+period {
				t.Errorf("%s: %+v", interval, c)
			}
		})
	}
}

func TestAReaderSuspendsTheRhythm(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		done := p.pacer.Attend()
		p.feed(2 * time.Millisecond)
		if c := p.measure(); c.records == 0 {
			t.Error("the reader waits for the tick")
		}
		p.feed(10 * time.Millisecond)
		p.measure()
		p.feed(3 * time.Second)
		done()
		p.feed(time.Second - time.Millisecond)
		if c := p.measure(); c.longestWait > 9*time.Millisecond {
			t.Errorf("%+v", c)
		}
		p.settle(t)
	})
}

func TestTheTimeOfTheLastFetchIsNeverAheadOfARecordThatWaits(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		for range 3000 {
			p.brokers[0].write(1)
			time.Sleep(300 * time.Microsecond)
			synctest.Wait()
			fetchedAt := p.pacer.FetchedAt(time.Now())
			p.brokers[0].mu.Lock()
			waiting := p.brokers[0].records
			p.brokers[0].mu.Unlock()
			if len(waiting) > 0 && waiting[0].Before(fetchedAt) {
				t.Fatalf("a record from %s before that time has not been fetched", fetchedAt.Sub(waiting[0]))
			}
		}
	})
}

func TestACommandDoesNotWaitForTheTick(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		p.write(1)
		p.pacer.Hurry()
		if c := p.measure(); c.batches != 1 {
			t.Errorf("%+v", c)
		}
	})
}

func TestALoneRecordAfterAStreamDoesNotWait(t *testing.T) {
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		time.Sleep(3 * period)
		p.measure()
		for range 50 {
			p.brokers[0].write(1)
			time.Sleep(30 * time.Millisecond)
		}
		if c := p.measure(); c.records != 50 || c.longestWait > roundTrip {
			t.Errorf("%+v", c)
		}
	})
}

func TestABacklogEndsTheRhythm(t *testing.T) {
	const fetches = 400
	runPaced(t, 0, func(t *testing.T, p *paced) {
		p.settle(t)
		p.brokers[0].write(fetches * fetchSize)
		time.Sleep(period + fetches*roundTrip)
		if c := p.measure(); c.records < fetches*fetchSize || c.batches < 20 {
			t.Errorf("%+v", c)
		}
	})
}

// The second record of each round arrives during a batch, as those of a steady stream do.
func TestAWriterThatAwaitsSeveralRecordsKeepsItsSpeed(t *testing.T) {
	const rounds = 1500
	for _, followsAStream := range []bool{false, true} {
		runPaced(t, 0, func(t *testing.T, p *paced) {
			if followsAStream {
				p.settle(t)
			}
			waited := 0
			for range rounds {
				began := time.Now()
				p.feed(2 * time.Millisecond)
				for taken := 0; taken < 2; taken += p.measure().records {
					<-p.committed
				}
				if time.Since(began) > period/2 {
					waited++
				}
			}
			if waited > 20 {
				t.Errorf("%d rounds have waited for a tick", waited)
			}
		})
	}
}
