package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchRequest returns a fetch outside of any fetch session, without partitions.
func fetchRequest(iso Isolation, wait time.Duration, maxBytes int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = maxBytes
	req.IsolationLevel = iso.wire()
	req.SessionEpoch = -1
	return req
}

// fetchTopic identifies a topic by both its name and its ID. The broker's version determines which one is sent.
func fetchTopic(t *topic) kmsg.FetchRequestTopic {
	rt := kmsg.NewFetchRequestTopic()
	rt.Topic = t.name
	if k := t.id.Load(); k != nil {
		rt.TopicID = k.id
	}
	return rt
}

func fetchPartition(number int32, next int64, leaderEpoch, maxBytes int32) kmsg.FetchRequestTopicPartition {
	rp := kmsg.NewFetchRequestTopicPartition()
	rp.Partition = number
	rp.FetchOffset = next
	rp.CurrentLeaderEpoch = leaderEpoch
	rp.PartitionMaxBytes = maxBytes
	return rp
}

// lastFetchByName is the last version of Fetch that identifies topics by name.
const lastFetchByName = 12

// fetchByName is a fetch that is limited to lastFetchByName. Some brokers offer later versions, which need topic IDs,
// although they report no topic IDs.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return lastFetchByName }

// versioned limits a fetch to the versions that can identify all of its topics.
func versioned(req *kmsg.FetchRequest) kmsg.Request {
	if slices.ContainsFunc(req.Topics, func(t kmsg.FetchRequestTopic) bool { return t.TopicID == topicID{} }) {
		return fetchByName{req}
	}
	return req
}

// exchange sends a fetch to a broker and waits for the answer.
func (e *Emitter) exchange(ctx context.Context, client *kgo.Client, broker int32, req *kmsg.FetchRequest, wait time.Duration) (*kmsg.FetchResponse, error) {
	return e.send(ctx, client.Broker(int(broker)), versioned(req), wait)
}

// send is like exchange, for a request that has already been passed through versioned.
func (e *Emitter) send(ctx context.Context, to *kgo.Broker, req kmsg.Request, wait time.Duration) (*kmsg.FetchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+e.cfg.Timeout)
	defer cancel()
	kresp, err := to.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := kresp.(*kmsg.FetchResponse)
	if resp.ThrottleMillis > 0 && resp.ErrorCode == 0 && len(resp.Topics) == 0 {
		return resp, errThrottled
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}
