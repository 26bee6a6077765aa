package kafkaconn

import (
	"context"
	"encoding/base64"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// TopicInfo is what the brokers report about a topic. It has no partitions if they report an error.
type TopicInfo struct {
	Cluster    string
	ID         string // as Kafka's tools print it; empty before Kafka 2.8
	Partitions int32
	Missing    bool
}

// LookUpTopics queries the brokers about topics, without the client's cache.
func LookUpTopics(ctx context.Context, client *kgo.Client, topics ...string) (map[string]TopicInfo, error) {
	found := map[string]TopicInfo{}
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
		info := TopicInfo{Partitions: int32(len(topic.Partitions)), Missing: topic.ErrorCode == kerr.UnknownTopicOrPartition.Code}
		if resp.ClusterID != nil {
			info.Cluster = *resp.ClusterID
		}
		if topic.TopicID != [16]byte{} {
			info.ID = base64.RawURLEncoding.EncodeToString(topic.TopicID[:])
		}
		if topic.Topic != nil {
			found[*topic.Topic] = info
		}
	}
	return found, nil
}

// IdentifyTopic looks one topic up in the client's cluster.
func IdentifyTopic(ctx context.Context, client *kgo.Client, name string) (sinkport.TopicIdentity, error) {
	found, err := LookUpTopics(ctx, client, name)
	return sinkport.TopicIdentity{Cluster: found[name].Cluster, Topic: found[name].ID}, err
}
