package sinkport

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// ErrRecreated is wrapped by the error of a sink whose topic was deleted and recreated, and so lacks its output.
var ErrRecreated = errors.New("was deleted and recreated")

// RecreatedRemedy is the remedy for ErrRecreated. others names the further sinks of the topic.
func RecreatedRemedy(sink string, others ...string) phrase.Phrase {
	return phrase.Of("to continue in the new topic, %s; a sink that upserts then writes all its rows again",
		cmdline.ResetSink(sink).For(others...).Run())
}

// ErrKeyEncoding is wrapped by the error of a sink whose keys have another schema or schema ID than those it has written.
var ErrKeyEncoding = errors.New("updates and tombstones would miss the earlier rows")

// KeyEncodingRemedy is the remedy for ErrKeyEncoding.
func KeyEncodingRemedy(sink string) phrase.Phrase {
	return phrase.Of("undo that change or, to continue with the new keys, %s; a sink that upserts then writes all its rows again",
		cmdline.ResetSink(sink).Run())
}

// TopicTarget describes a Kafka target in Go, which holds it in an unexported.Field.
type TopicTarget struct {
	Topic     string // the default topic
	KeyFormat string // empty unless the keys have a schema
	HasKey    bool   // the target has a key function
}

// Producer is a sink that writes to Kafka topics. Its methods need no claim.
type Producer interface {
	// Topics does no I/O.
	Topics() Topics
	// Identify looks a topic up in the sink's cluster.
	Identify(ctx context.Context, topic string) (TopicIdentity, error)
	// ValuePrefix returns what the sink puts before each value: the ID of its schema, if it has one.
	ValuePrefix(ctx context.Context) ([]byte, error)
	// KeyPrefix is like ValuePrefix, for each key.
	KeyPrefix(ctx context.Context) ([]byte, error)
	// PlaceKeysLike makes the sink spread its keys over as many partitions as a sibling does, in a topic that has grown.
	PlaceKeysLike(sibling Producer)
}

// Topics says where a Producer writes.
type Topics struct {
	Default string
	Routed  bool // records may name other topics
	Keyless bool
	Deletes bool // it writes tombstones
}

// MayShareKeys reports whether two producers of one cluster can write the same key to the same topic.
func (t Topics) MayShareKeys(other Topics) bool {
	return !t.Keyless && !other.Keyless && (t.Default == other.Default || t.Routed || other.Routed)
}

// TopicIdentity tells apart the topics that have one name. The cluster's ID would not do, because deployments copy it.
type TopicIdentity struct {
	Cluster string
	Topic   string // empty if the brokers do not report it
}

// Matches reports whether two lookups of one name have reached the same cluster.
func (id TopicIdentity) Matches(other TopicIdentity) bool {
	return id.Cluster == other.Cluster && (id.Topic == other.Topic || id.Topic == "" || other.Topic == "")
}
