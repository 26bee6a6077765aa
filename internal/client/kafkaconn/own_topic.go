package kafkaconn

import (
	"context"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// IdentifyTopic looks a topic up in the client's cluster.
func IdentifyTopic(ctx context.Context, client *kgo.Client, name string) (identity sinkport.TopicIdentity, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return identity, err
	}
	if resp.ClusterID != nil {
		identity.Cluster = *resp.ClusterID
	}
	for _, topic := range resp.Topics {
		if topic.TopicID != [16]byte{} {
			identity.Topic = fmt.Sprintf("%x", topic.TopicID)
		}
	}
	return identity, nil
}

// OwnTopic describes the topic of a sink. options returns those of a client for its brokers.
func OwnTopic(name string, brokers []string, options func(hclog.Logger) ([]kgo.Opt, error)) ownoutput.Destination {
	identify := func(ctx context.Context) (identity sinkport.TopicIdentity, _ error) {
		opts, err := options(hclog.NewNullLogger())
		if err != nil {
			return identity, err
		}
		client, err := NewClient("", opts...)
		if err != nil {
			return identity, err
		}
		defer client.Close()
		return IdentifyTopic(ctx, client, name)
	}
	return ownoutput.InTopic(ownoutput.Topic{Name: name, Brokers: brokers, Identify: identify})
}
