//go:build !race

package memory

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The master estimates the backlog from its first records. A single worker holds all of each batch, and several
// have frames in transit.
func TestClusterReadsLargeRecordsAfterSmallOnes(t *testing.T) {
	if !testenv.Full() {
		t.Skip("only a full run checks the peak; internal/cluster tests the size of the batches")
	}
	const partitions, small, large = 12, 60_000, 15_000
	broker := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "t")))
	defer broker.Close()
	producer := must(kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer producer.Close()
	text := fmt.Sprintf(`
connections: {kafka: {brokers: [%q]}}
cluster: {slots: 12}
sources:
  a: {kafka: {topics: [t]}, decode: json, types: {k: int, pad: string}}
states:
  rows: {latest: {from: a, key: k}}
streams:
  total: {from: rows, steps: [{aggregate: {n: count(), bytes: sum(len(pad))}}]}
`, broker.ListenAddrs()[0])
	pad, sent := "", kgo.AbortingFirstErrPromise(producer)
	for k := range small + large {
		if k == small {
			must(0, producer.Flush(t.Context()))
			pad = strings.Repeat("p", 20_000)
		}
		value := fmt.Appendf(nil, `{"k":%d,"pad":"%s"}`, k, pad)
		producer.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: int32(k % partitions), Value: value}, sent.Promise())
	}
	must(0, sent.Err())
	for _, workers := range []int{1, 3} {
		p := newPipeline(t, text)
		p.name = fmt.Sprint("workers", workers)
		p.setLimit(p.limit)
		var running sync.WaitGroup
		for i := range workers {
			worker := *p
			running.Go(func() {
				if out, err := worker.command("run", append([]string{"--data", fmt.Sprint("data", i)}, runArgs...)...); err != nil {
					t.Errorf("worker %d of %d: %v\n%s", i, workers, err, out[max(len(out)-4000, 0):])
				}
			})
		}
		running.Wait()
		p.has("total", fmt.Sprintf("%d,%d", small+large, large*len(pad)))
	}
}
