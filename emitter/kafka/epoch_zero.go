package kafka

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

// Some services that imitate Kafka answer every OffsetForLeaderEpoch with 0. Kafka gives that answer if a log has lost
// all its records. The log itself shows which it is, because each record batch has the epoch of its leader.

// checkZeroAnswer compares an answer of 0 that indicates a truncation with the log, and discards it if it is false.
func (e *Emitter) checkZeroAnswer(ctx context.Context, leader int32, t *topic, number int32, u *unsettled) error {
	_, truncated := u.truncation()
	isZero := u.epochEnd.offset == 0 || u.epochEnd.epoch == 0 && u.epoch > 0
	if !u.needsEpoch || !truncated || !isZero {
		return nil
	}
	batchAt := func(offset int64) (batchHead, error) {
		if offset < u.logStart || offset >= u.logEnd {
			return batchHead{}, nil
		}
		return e.fetchBatchHead(ctx, leader, t, fetchPartition(number, offset, u.leaderEpoch, 1))
	}
	last, err := batchAt(u.next - 1)
	if err != nil {
		return err
	}
	hasLastRecord := last.found && last.base < u.next
	if hasLastRecord && last.epoch == u.epoch { // a leader writes each offset only once
		u.needsEpoch = false
		return nil
	}
	if u.epochEnd.offset != 0 {
		return nil
	}
	first, err := batchAt(0)
	if err != nil {
		return err
	}
	// An epoch ends neither before the start of the log, nor before a record of that epoch or an earlier one.
	if u.logStart > 0 || first.found && first.epoch <= u.epoch {
		u.epochEnd = epochEnd{epoch: batch.NoEpoch, offset: -1}
		u.replaced = hasLastRecord && last.epoch != batch.NoEpoch
	}
	return nil
}

// batchHead has the first offset and the leader epoch of a record batch.
type batchHead struct {
	found bool
	base  int64
	epoch int32
}

// fetchBatchHead describes the record batch with an offset, or the next one if compaction has removed that.
func (e *Emitter) fetchBatchHead(ctx context.Context, leader int32, t *topic, at kmsg.FetchRequestTopicPartition) (batchHead, error) {
	wanted := fetchTopic(t)
	wanted.Partitions = append(wanted.Partitions, at)
	req := fetchRequest(ReadUncommitted, 0, DefaultFetchMaxBytes)
	req.Topics = append(req.Topics, wanted)
	resp, err := e.exchange(ctx, e.client, leader, req, maxWait)
	if err != nil {
		return batchHead{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return batchHead{}, errors.New("the broker's answer lacks the partition")
	}
	p := &resp.Topics[0].Partitions[0]
	b := p.RecordBatches
	if p.ErrorCode != 0 || len(b) <= atMagic || b[atMagic] < 2 {
		return batchHead{}, kerr.ErrorForCode(p.ErrorCode)
	}
	return batchHead{true, int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[atEpoch:]))}, nil
}
