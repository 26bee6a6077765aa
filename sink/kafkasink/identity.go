package kafkasink

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// topicInfo is what the brokers report about a topic. It has no partitions if they report an error.
type topicInfo struct {
	cluster    string
	id         string // as Kafka's tools print it; empty before Kafka 2.8
	partitions int32
	missing    bool
}

// lookUp queries the brokers about topics, without the client's cache.
func lookUp(ctx context.Context, client *kgo.Client, topics ...string) (map[string]topicInfo, error) {
	found := map[string]topicInfo{}
	if len(topics) == 0 {
		return found, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(name)})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if len(resp.Brokers) == 0 {
		return nil, errors.New("the broker is starting, and knows no topics yet")
	}
	for _, topic := range resp.Topics {
		info := topicInfo{partitions: int32(len(topic.Partitions)), missing: topic.ErrorCode == kerr.UnknownTopicOrPartition.Code}
		if resp.ClusterID != nil {
			info.cluster = *resp.ClusterID
		}
		if topic.TopicID != [16]byte{} {
			info.id = base64.RawURLEncoding.EncodeToString(topic.TopicID[:])
		}
		if topic.Topic != nil {
			found[*topic.Topic] = info
		}
	}
	return found, nil
}

// producer has the abilities that a sink has with and without transactions.
type producer struct{ *Sink }

var _ sinkport.Producer = producer{}

// Topics implements sinkport.Producer.
func (s producer) Topics() sinkport.Topics {
	return sinkport.Topics{Default: s.cfg.Topic, Routed: s.cfg.Routed, Keyless: s.cfg.Keyless, Deletes: s.cfg.Deletes}
}

// Identify implements sinkport.Producer.
func (s producer) Identify(ctx context.Context, topic string) (sinkport.TopicIdentity, error) {
	if id, ok := s.identities[topic]; ok {
		return id, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	client, err := kafkaconn.NewClient(s.cfg.Pipeline, slices.Clone(s.cfg.Client)...)
	if err != nil {
		return sinkport.TopicIdentity{}, configError("kafka", "correct the client's options", "%w", err)
	}
	defer client.Close()
	found, err := lookUp(ctx, client, topic)
	if err != nil {
		return sinkport.TopicIdentity{}, s.failure("metadata", err)
	}
	s.identities[topic] = sinkport.TopicIdentity{Cluster: found[topic].cluster, Topic: found[topic].id}
	return s.identities[topic], nil
}

// ValuePrefix implements sinkport.Producer.
func (s producer) ValuePrefix(ctx context.Context) ([]byte, error) {
	return s.prefix(ctx, s.cfg.Head, &s.head)
}

// KeyPrefix implements sinkport.Producer.
func (s producer) KeyPrefix(ctx context.Context) ([]byte, error) {
	return s.prefix(ctx, s.cfg.KeyHead, &s.keyHead)
}

// prefix returns the result of fetch, which a connected sink has in known.
func (s *Sink) prefix(ctx context.Context, fetch func(context.Context) ([]byte, error), known *[]byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if fetch == nil || s.client != nil {
		return *known, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return fetch(ctx)
}
