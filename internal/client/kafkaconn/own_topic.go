package kafkaconn

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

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
