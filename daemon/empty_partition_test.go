package daemon_test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const withEmptyPartition = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
%s
sources:
  in: {kafka: {topics: [t, empty]}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 1m, idle: %s}}
streams:
  hourly: {from: in, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
`

// jobWithEmptyPartition has records in three hourly windows, of which the watermark can pass two.
func jobWithEmptyPartition(t *testing.T, settings, idle string, written time.Time) *e2e.Job {
	t.Helper()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("empty", 1)
	for _, hour := range []int{10, 11, 12} {
		b.Send(&kgo.Record{Topic: "t", Timestamp: written, Value: fmt.Appendf(nil, `{"at": "2024-05-01T%d:30:00Z"}`, hour)})
	}
	return e2e.NewJob(t, b, fmt.Sprintf(withEmptyPartition, settings, idle))
}

func TestAnEmptyPartitionOfAnOldTopicIsIdleAtTheEndOfARun(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{"alone": "", "cluster": "ledger: {kafka: {lease: 60s}}\ncluster: {slots: 2}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			job := jobWithEmptyPartition(t, settings, "1h", time.Now().Add(-2*time.Hour))
			job.Tells(job.Run(0), "1 window is still open", "the watermark is 2024-05-01T12:29:00Z")
		})
	}
}

func TestARunSaysWhenAFurtherRunPassesAnEmptyPartition(t *testing.T) {
	t.Parallel()
	began := time.Now()
	job := jobWithEmptyPartition(t, "", "1h", began)
	for range 2 {
		out := job.Run(0)
		job.Tells(out, "3 windows are still open", "in/empty-0 has shown no event time")
		promised, err := time.Parse(time.RFC3339, regexp.MustCompile(`a run after (\S+)|$`).FindStringSubmatch(out)[1])
		if err != nil || promised.Before(began.Add(time.Hour)) || promised.After(time.Now().Add(time.Hour+time.Minute)) {
			t.Fatalf("the time is wrong (%v):\n%s", err, out)
		}
	}
}
