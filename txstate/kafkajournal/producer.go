package kafkajournal

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// transactionTimeout bounds the time to write one unit.
	transactionTimeout = time.Minute
	// batchOverhead is the room in a record batch for everything but a chunk.
	batchOverhead = 512
)

// producer is one incarnation of the journal's transactional ID. It must be discarded after any error: the client
// could otherwise obtain a new producer epoch, and write without having read what others wrote in between.
type producer struct {
	topic      *topic
	client     *kgo.Client
	close      func()
	chunkBytes int
	tip        tip // the journal's last head, for as long as this producer is not fenced
}

// newProducer fences all earlier producers, which settles their transactions, and reads the journal to its end.
func newProducer(ctx context.Context, r *reader, batchBytes int) (_ *producer, err error) {
	t := r.topic
	client, err := t.newClient(
		kgo.TransactionalID(t.transactionalID()), kgo.TransactionTimeout(transactionTimeout),
		kgo.ConcurrentTransactionsBackoff(2*time.Millisecond),
		kgo.DefaultProduceTopic(t.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(int32(batchBytes)),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // the store compresses its records
		kgo.MetadataMinAge(100*time.Millisecond),
	)
	if err != nil {
		return nil, err
	}
	p := &producer{topic: t, client: client, close: sync.OnceFunc(client.Close), chunkBytes: batchBytes - batchOverhead}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	err = t.retry(ctx, "fencing earlier producers", func(ctx context.Context) error {
		_, _, err := client.ProducerID(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	p.tip, _ = r.cached()
	barrier, err := p.commit(ctx, []*kgo.Record{{Key: []byte(keyBarrier)}})
	if err != nil {
		return nil, err
	}
	if p.tip, err = r.latest(ctx); err != nil {
		return nil, err
	}
	if _, searched := r.cached(); searched <= barrier {
		return nil, t.unavailable("the partition's leader does not have offset %d yet", barrier)
	}
	return p, nil
}

// write commits a unit that consists of a record and h.
func (p *producer) write(ctx context.Context, h head, record []byte) error {
	h.Version = formatVersion
	h.Seq = p.tip.Seq + 1
	h.Unit.Bytes = len(record)
	value, err := json.Marshal(h)
	if err != nil {
		return err
	}
	var records []*kgo.Record
	for chunk := range slices.Chunk(record, p.chunkBytes) {
		records = append(records, &kgo.Record{Key: []byte(h.Unit.Key), Value: chunk})
	}
	at, err := p.commit(ctx, append(records, &kgo.Record{Key: []byte(keyHead), Value: value}))
	if err == nil {
		p.tip = tip{head: h, after: at + 1}
	}
	return err
}

// commit writes records in one transaction, and returns the offset of the last.
func (p *producer) commit(ctx context.Context, records []*kgo.Record) (last int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, p.close) // nothing else interrupts records that are in flight
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
		err = p.topic.failure("writing", err)
	}()
	if err := p.client.BeginTransaction(); err != nil {
		return 0, err
	}
	for _, r := range records {
		r.Partition = p.topic.number
	}
	if err := p.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return 0, err
	}
	if first := records[0].Offset; first < p.tip.after {
		return 0, p.topic.corrupt("the topic was truncated or recreated: it reached offset %d, and now ends at %d",
			p.tip.after, first)
	}
	return records[len(records)-1].Offset, p.client.EndTransaction(ctx, kgo.TryCommit)
}
