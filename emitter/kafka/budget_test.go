package kafka

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// meter counts the bytes that a decompressor produces.
type meter struct {
	kgo.Decompressor
	bytes atomic.Int64
}

func (m *meter) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	out, err := m.Decompressor.Decompress(src, codec)
	m.bytes.Add(int64(len(out)))
	return out, err
}

// Compressing the records takes seconds, so the test does not run in parallel with those that have timeouts.
func TestCompressedRecordsStayWithinTheBuffer(t *testing.T) {
	const size, total, maxBuffer = 100 << 10, 400, 1 << 20
	for _, partitions := range []int32{1, 100} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			c := fakeCluster(t, kfake.SeedTopics(partitions, "t"))
			producer, err := kgo.NewClient(kgo.SeedBrokers(c.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(size+1000))
			if err != nil {
				t.Fatal(err)
			}
			defer producer.Close()
			value := bytes.Repeat([]byte("x"), size)
			var records []*kgo.Record
			for i := range int32(total) {
				records = append(records, &kgo.Record{Topic: "t", Partition: i % partitions, Value: value})
			}
			c.send(producer, records...)

			cfg := c.config("t")
			cfg.MaxBuffer = maxBuffer
			s := &source{Emitter: newEmitter(t, cfg), t: t}
			defer s.close()
			decompressed := &meter{Decompressor: s.dec}
			s.dec = decompressed
			starts, err := s.Open(t.Context(), nil, true)
			if err != nil {
				t.Fatal(err)
			}
			s.Admit(starts)
			next, read := map[batch.Partition]int64{}, int64(0)
			s.eventually("end", func() bool {
				for _, p := range s.Partitions() {
					// The limit may be passed by a batch, and by what was acknowledged during a fetch.
					if ahead := decompressed.bytes.Load() - read*size; ahead > (overdraft+1)*maxBuffer {
						t.Fatalf("%d bytes are decompressed and not acknowledged, MaxBuffer is %d", ahead, maxBuffer)
					}
					if r, ok := s.Plan(p, next[p], emitter.Limit{Records: 2}); ok {
						read += int64(len(s.values(r)))
						next[p] = r.End
						s.Ack(1, []batch.Range{r})
					}
				}
				return read == total
			})

			// A replay decompresses each range when it reads it.
			decompressed.bytes.Store(0)
			for at := range int64(4) {
				got := s.values(batch.Range{Partition: part("t", 0), Start: at, End: at + 1})
				if n := decompressed.bytes.Load(); len(got) != 1 || n > (at+2)*size {
					t.Fatalf("replaying offset %d: %d records, %d bytes decompressed so far", at, len(got), n)
				}
			}
		})
	}
}
