package kafka

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

// legacyOverhead is the size of an empty message of format 0.
const legacyOverhead = 26

// legacySegment converts one message of format 0 or 1, which Kafka wrote before 0.11, with all the messages that it
// wraps if it is compressed. The client library decodes it, and the records are encoded again in the current format.
func legacySegment(message []byte, next int64, dec kgo.Decompressor) (segment, error) {
	last := int64(binary.BigEndian.Uint64(message)) // a wrapper has the offset of its last message
	opts := kgo.ProcessFetchPartitionOpts{Offset: next, IsolationLevel: kgo.ReadUncommitted()}
	p, _ := kgo.ProcessFetchPartition(opts, &kmsg.FetchResponseTopicPartition{RecordBatches: message}, dec, nil)
	if p.Err != nil {
		return segment{}, fmt.Errorf("message at offset %d: %w", last, p.Err)
	}
	seg := segment{start: next, end: last + 1, epoch: batch.NoEpoch, count: int32(len(p.Records))}
	var body []byte
	for i, r := range p.Records {
		if i == 0 {
			seg.base = r.Offset
		}
		rec := kmsg.Record{OffsetDelta: int32(r.Offset - seg.base), Key: r.Key, Value: r.Value}
		if message[atMagic] > 0 { // format 0 has no timestamps
			rec.TimestampDelta64 = r.Timestamp.UnixMilli()
		}
		body = rec.AppendTo(body[:0]) // its first byte is the length, which is not set
		seg.data = append(binary.AppendVarint(seg.data, int64(len(body)-1)), body[1:]...)
	}
	return seg, nil
}
