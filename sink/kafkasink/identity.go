package kafkasink

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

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
	id, err := kafkaconn.IdentifyTopic(ctx, client, topic)
	if err != nil {
		return sinkport.TopicIdentity{}, s.failure("metadata", err)
	}
	s.identities[topic] = id
	return id, nil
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

// BatchDeadline implements capacity.Declarer. Config.TransactionTimeout also applies without transactions.
func (producer) BatchDeadline() capacity.Deadline { return capacity.OfTransaction }
