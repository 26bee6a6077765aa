package connectors

import (
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// TopicOf returns the destination of a Kafka sink, and the zero value for any other sink.
func TopicOf(target any) ownoutput.Destination {
	k, ok := target.(*kafkaSink)
	if !ok {
		return ownoutput.Destination{}
	}
	return kafkaconn.OwnTopic(k.cfg.Topic, k.cluster.Brokers, k.cluster.ClientOptions)
}
