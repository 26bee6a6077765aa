package daemon_test

import (
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// TestStopWithoutABroker: a stop is over in time although the broker is gone, and nothing is counted twice or lost.
func TestStopWithoutABroker(t *testing.T) {
	t.Parallel()
	d := e2e.NewDiskBrokers(t)
	b := d.Open()
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	p := j.Spawn(j.RunArgs()...)
	j.AwaitNext(10)
	b.Fake.Close()
	j.Await("the broker's absence", func(st *server.Status) bool { return !st.Ready })
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.StopLimit); code != 0 {
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}

	p = j.Spawn(j.RunArgs()...) // it can't even open its sources
	j.Await("the broker's absence", func(st *server.Status) bool {
		return !st.Ready && st.LastError != nil && strings.Contains(st.LastError.Message, "connection refused")
	})
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.StopLimit); code != 0 {
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}
	p.InOrder()

	b = d.Open()
	b.Produce("t", e2e.Times(5, "a")...)
	p = j.Spawn(j.RunArgs()...)
	j.AwaitNext(15)
	b.Fake.Close()
	p.Signal(syscall.SIGTERM)
	time.Sleep(50 * time.Millisecond) // it may take the first one before the second comes
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.StopLimit); code < -1 || code > 1 { // -1 if the second came while the process was exiting
		t.Errorf("exit %d after two signals\n%s", code, p.Log.String())
	}

	b = d.Open()
	b.Produce("t", e2e.Times(5, "a")...)
	j.Run(0)
	j.Holds("counts", "a,20")
	j.CheckRanges(0, 20)
}

// slowJob is a job whose step takes took for the first slow attempts of a batch, and no time afterwards.
func slowJob(t *testing.T, b *e2e.Brokers, batching engine.Batching, took time.Duration, slow int32) (j *e2e.Job, calls *atomic.Int32) {
	calls = new(atomic.Int32)
	p := engine.New("slow", engine.WithBatching(batching))
	s := engine.Map(engine.From(p, "lines", kafka.New(b.Addrs...).Topics("t"), codec.String()), func(v string) string {
		if calls.Add(1) <= slow {
			time.Sleep(took)
		}
		return v
	})
	engine.Aggregate(engine.GroupBy(s, func(v string) string { return v }, "value"), "counts", agg.Count[string]("n"))
	return e2e.GoJob(t, p), calls
}

var backoffs = regexp.MustCompile(`retry_in=(\S+)`)

// TestBatchTimeoutBacksOff: a step that is slower than the batch's time-out shows as such, and is not tried ever faster.
func TestBatchTimeoutBacksOff(t *testing.T) {
	t.Parallel()
	batching := engine.Batching{Timeout: 100 * time.Millisecond, RetryMin: 40 * time.Millisecond}
	t.Run("for a while", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		b.Produce("t", "a")
		j, _ := slowJob(t, b, batching, 1500*time.Millisecond, 4)
		log := j.Run(0)
		j.Holds("counts", "a,1")
		// Four attempts sleep through their time; a machine that is busy may let others run out of it, too.
		n := strings.Count(log, "timed out after 100ms")
		if e := j.Ledger()[0]; n < 4 || int(e.Attempts) != n+1 {
			t.Errorf("%d time-outs in the log, %d attempts in the ledger, want at least 4 and one more\n%s", n, e.Attempts, log)
		}
		var waits []time.Duration
		for _, m := range backoffs.FindAllStringSubmatch(log, -1) {
			d, err := time.ParseDuration(m[1])
			if err != nil {
				t.Fatal(err)
			}
			waits = append(waits, d)
		}
		if len(waits) != n || n < 4 || waits[3] < 3*waits[0] {
			t.Errorf("back-offs %v, want %d that grow\n%s", waits, n, log)
		}
	})
	t.Run("for ever", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		b.Produce("t", "a")
		bounded := batching
		bounded.Attempts = 3
		j, calls := slowJob(t, b, bounded, 1500*time.Millisecond, 1000)
		j.Refused(4, "timed out after 100ms", "gave up after 3 failed attempts")
		if n := calls.Load(); n < 1 || n > 3 { // an attempt may run out of its time before it gets to the step
			t.Errorf("the step ran %d times, want at most 3", n)
		}
		if n := len(j.Ledger()); n != 0 {
			t.Errorf("%d batches committed", n)
		}
	})
}
