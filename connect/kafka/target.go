package kafka

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

type destination = ownoutput.Destination

// Target is an engine.Target that writes a stream's values to a topic, in one transaction per batch. Consumers with
// isolation.level=read_committed see each batch atomically and exactly once. Its methods return modified copies.
//
// Values with a key go to the partition that Kafka's own clients would choose. All keyless values of a batch go to one
// partition.
type Target[T any] struct {
	destination
	topicField
	cluster *Cluster
	cfg     kafkasink.Config
	form    string
	err     error
	key     func(T) ([]byte, error) // nil if records have no key, or encode sets it
	encode  func(v T, r *sink.Record) error
	topic   func(T) string
	headers func(T) []batch.Header
	head    codec.Head // nil: none
	keyHead codec.Head // nil: none

	timestamp func(T) time.Time
	deleteIf  func(T) bool
}

type topicField = unexported.Field

// JSON writes values as JSON objects with the fields that codec.JSON reads: snake_case names, or the names in tags. A
// value that is not a struct is written as the corresponding JSON value, such as an array or a string. The record's key
// is text: a string or []byte unchanged, the result of MarshalText, or a formatted number or boolean. If key is nil,
// records have no key. The topic must exist.
func JSON[T, K any](c *Cluster, topic string, key func(T) K) Target[T] {
	t := newTarget[T](c, topic, "json")
	enc, err := codec.EncodeJSON[T]()
	if err != nil {
		t.err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", fmt.Errorf("topic %s: value: %w", topic, err), "use a type whose fields can be encoded as JSON")
	}
	return encoding(t, key, enc)
}

// Encoded writes values as records of a schema: see schema.Avro and schema.Protobuf. The key is as with JSON, unless
// EncodedKey replaces it.
func Encoded[T, K any](c *Cluster, topic string, key func(T) K, format codec.Encoder[T]) Target[T] {
	t := newTarget[T](c, topic, format.Describe())
	enc, head, err := format.Writer(topic)
	if err != nil {
		t.err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", fmt.Errorf("topic %s: value: %w", topic, err), "fix the format or its schema")
	}
	if head != nil {
		t.head, t.cfg.Head = head, head.Head
	}
	return encoding(t, key, enc)
}

// encoding returns t with the functions that encode its keys and values.
func encoding[T, K any](t Target[T], key func(T) K, enc codec.Encode[T]) Target[T] {
	t.cfg.Keyless = key == nil
	keyed, err := codec.EncodeText[K]()
	if key != nil && err != nil {
		t.err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", fmt.Errorf("topic %s: key: %w", t.cfg.Topic, err), "make the key a string")
	}
	if t.err != nil {
		return t
	}
	if key != nil {
		t.key = func(v T) ([]byte, error) { return keyed(nil, key(v)) }
		t.topicField = unexported.New(sinkport.TopicTarget{Topic: t.cfg.Topic, HasKey: true})
	}
	t.encode = func(v T, r *sink.Record) (err error) {
		r.Value, err = enc(nil, v)
		return err
	}
	return t
}

const recordsForm = "records"

// Records writes the record that encode builds for each value. Key and Value are null unless encode sets them.
func Records[T any](c *Cluster, topic string, encode func(v T, r *sink.Record) error) Target[T] {
	t := newTarget[T](c, topic, recordsForm)
	t.encode = encode
	return t
}

func newTarget[T any](c *Cluster, topic, form string) Target[T] {
	name := unexported.New(sinkport.TopicTarget{Topic: topic})
	t := Target[T]{topicField: name, cluster: c, cfg: kafkasink.Config{Topic: topic}, form: form}
	if c != nil {
		t.destination = kafkaconn.OwnTopic(topic, c.cfg.Brokers, c.cfg.ClientOptions)
	}
	return t
}

// checkSettings returns an error if the target or its cluster is misconfigured. Encoding checks only t.err, so that
// tests need no settings for the cluster.
func (t Target[T]) checkSettings() error { return cmp.Or(t.err, t.cluster.err) }

// TopicBy writes each value to the topic that f returns, or to the target's own topic if f returns "". The sink's
// progress is still tracked on the target's own topic, which must exist.
func (t Target[T]) TopicBy(f func(T) string) Target[T] { t.topic = f; return t }

// Headers adds headers to each record.
func (t Target[T]) Headers(f func(T) []batch.Header) Target[T] { t.headers = f; return t }

// Timestamp sets each record's timestamp; the zero time selects the batch timestamp. It is sent as it is, so a topic
// that refuses it stops the pipeline. By default a record has the value's event time, or the batch timestamp if there
// is none. A time that the topic would refuse, or that leaves less than a quarter of its retention, is moved to the
// nearest one that does not.
func (t Target[T]) Timestamp(f func(T) time.Time) Target[T] {
	t.timestamp, t.cfg.ExactTimestamps = f, true
	return t
}

// DeleteIf writes a tombstone, a record with a key and a null value, for each value that f selects.
func (t Target[T]) DeleteIf(f func(T) bool) Target[T] {
	t.deleteIf = f
	if t.err == nil && t.cfg.Keyless {
		t.err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka",
			fmt.Errorf("topic %s: DeleteIf needs a key, because a tombstone deletes by key", t.cfg.Topic), "pass a key function")
	}
	return t
}

// DeleteEncoder returns the function that makes a value's tombstone, for engine.UpsertTo. It fails if the target's
// records have no key.
func (t Target[T]) DeleteEncoder() (func(v T, r *sink.Record) error, error) {
	if t.err == nil && t.cfg.Keyless {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka",
			fmt.Errorf("topic %s: a tombstone needs a key", t.cfg.Topic), "pass a key function")
	}
	return t.DeleteIf(func(T) bool { return true }).Encode, t.err
}

// Partitioner sets the function that maps a record's key to one of n partitions, numbered from 0. It must be pure.
// kafkasink.Partitioners has the partitioners of other clients. The default matches Kafka's own clients.
func (t Target[T]) Partitioner(f func(key []byte, n int) int) Target[T] {
	t.cfg.Partitioner = f
	return t
}

// Compression sets the compression codec: none (the default), gzip, snappy, lz4 or zstd.
func (t Target[T]) Compression(name string) Target[T] { t.cfg.Compression = name; return t }

// TransactionTimeout sets transaction.timeout.ms. Brokers abort a transaction that stays open longer. Its batch is
// then retried with twice the time, up to their transaction.max.timeout.ms. The default is one minute.
func (t Target[T]) TransactionTimeout(d time.Duration) Target[T] {
	t.cfg.TransactionTimeout = d
	return t
}

// NoTransactions produces records at least once, for clusters that lack or forbid transactions. If the process dies
// before the pipeline's store has committed a batch, the batch's records are duplicated.
func (t Target[T]) NoTransactions() Target[T] { t.cfg.Plain = true; return t }

// MaxRecordBytes limits the size of a record. The default is the brokers' default limit, about 1 MB.
func (t Target[T]) MaxRecordBytes(n int32) Target[T] { t.cfg.MaxRecordBytes = n; return t }

// AcceptLossUpTo lets the pipeline continue although the brokers have lost output of batches up to a txid, as in an
// unclean leader election. The error batch.CodeLogTruncated names that txid. The lost records are not sent again, and a
// loss of later output still stops the pipeline.
func (t Target[T]) AcceptLossUpTo(txid batch.Txid) Target[T] {
	t.cfg.AcceptLossUpTo = txid
	return t
}

// Describe names the topic and the form of the records.
func (t Target[T]) Describe() string {
	what := []string{"kafka topic " + t.cfg.Topic, t.form}
	if t.topic != nil {
		what[0] = "kafka topics by value, else " + t.cfg.Topic
	}
	if t.cfg.KeyFormat != "" {
		what = append(what, "key in "+t.cfg.KeyFormat)
	}
	if t.timestamp != nil {
		what = append(what, "timestamps by value")
	}
	if t.deleteIf != nil {
		what = append(what, "tombstones")
	}
	if t.cfg.Plain {
		what = append(what, PlainText)
	}
	return strings.Join(what, ", ")
}

// AtLeastOnce reports whether the target produces without transactions.
func (t Target[T]) AtLeastOnce() bool { return t.cfg.Plain }

// Router implements sink.Divisible. The target must use transactions.
func (t Target[T]) Router() (sink.Router, error) { return t.cfg.Router() }

// PlainText is the part of a sink's description that marks it as non-transactional.
const PlainText = "without transactions (at least once)"

// Encode encodes a value as a record.
func (t Target[T]) Encode(v T, r *sink.Record) error {
	if t.err != nil {
		return t.err
	}
	if t.key != nil {
		var err error
		if r.Key, err = t.key(v); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	// Skip the encoding of a tombstone's value, which might fail. A target from Records is the exception, because its
	// encode function also sets the key.
	tombstone := t.deleteIf != nil && t.deleteIf(v)
	if !tombstone || t.key == nil {
		if err := t.encode(v, r); err != nil {
			return err
		}
	}
	if tombstone {
		r.Value = nil
	}
	if t.topic != nil {
		r.Topic = t.topic(v)
	}
	if r.Topic != "" {
		if err := names.CheckTopic(r.Topic); err != nil {
			return err
		}
	}
	if t.timestamp != nil {
		switch at := t.timestamp(v); {
		case at.IsZero():
			r.Timestamp = sink.NoTimestamp
		case at.UnixMilli() < 0:
			return fmt.Errorf("timestamp: %s is before 1970, which Kafka cannot store", at.UTC().Format(time.RFC3339))
		default:
			r.Timestamp = at.UnixMilli()
		}
	}
	if t.headers != nil {
		r.Headers = append(r.Headers, t.headers(v)...)
	}
	return nil
}

// topicSubject is the part of schema.Subject that serves TopicBy.
type topicSubject interface {
	RegisterFor(ctx context.Context, topic string) error
}

// Open returns the sink for one run. It does no network I/O.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	if err := t.checkSettings(); err != nil {
		return nil, err
	}
	t.cfg.Routed = t.topic != nil
	for _, head := range []codec.Head{t.head, t.keyHead} {
		if subject, ok := head.(topicSubject); ok {
			t.cfg.Register = append(t.cfg.Register, subject.RegisterFor)
		}
	}
	t.cfg.Deletes = env.Upsert || t.deleteIf != nil
	return NewSink(t.cluster.cfg, t.cfg, pipeline, name, env)
}

// Check implements doctor.Checker.
func (t Target[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if err := t.checkSettings(); err != nil {
		return []doctor.Finding{doctor.Of("kafka", err)}
	}
	found := CheckSink(ctx, t.cluster.cfg, t.cfg, env.Pipeline, env.Sink)
	for _, head := range []codec.Head{t.head, t.keyHead} {
		if ch, ok := head.(doctor.Checker); ok {
			found = append(found, ch.Check(ctx, env)...)
		}
	}
	return found
}

// Transactions gives access to the cluster's transactions for the pipeline's sinks. It returns nil for a
// non-transactional target. It does no network I/O.
func (t Target[T]) Transactions(pipeline, name string) (sink.Transactions, error) {
	if t.cfg.Plain {
		return nil, nil //nolint:nilnil // there are none
	}
	if err := t.checkSettings(); err != nil {
		return nil, err
	}
	return SinkTransactions(t.cluster.cfg, t.cfg, pipeline, name)
}

// SinkTransactions gives access to the transactions in the cluster of a pipeline's sink.
func SinkTransactions(cluster kafka.Config, cfg kafkasink.Config, pipeline, name string) (sink.Transactions, error) {
	cfg, err := sinkConfig(cluster, cfg, pipeline, name, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	return kafkasink.Transactions(cfg)
}

// sinkConfig adds the names and the cluster's client settings to a sink's settings.
func sinkConfig(cluster kafka.Config, cfg kafkasink.Config, pipeline, name string, log hclog.Logger) (kafkasink.Config, error) {
	if len(cluster.Brokers) == 0 {
		return cfg, batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka sink", phrase.SettingErrorf("brokers", "none are given"), "name the cluster's brokers as host:port")
	}
	opts, err := cluster.ClientOptions(log)
	if err != nil {
		return cfg, err
	}
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Client = opts
	cfg.Logger = log
	if cfg.Timeout == 0 {
		cfg.Timeout = cluster.Timeout
	}
	return cfg, nil
}

// CheckSink checks that a sink can write to its cluster.
func CheckSink(ctx context.Context, cluster kafka.Config, cfg kafkasink.Config, pipeline, name string) []doctor.Finding {
	cfg, err := sinkConfig(cluster, cfg, pipeline, name, hclog.NewNullLogger())
	if err != nil {
		return []doctor.Finding{doctor.Of("kafka sink "+name, err)}
	}
	return kafkasink.Check(ctx, cfg)
}

// NewSink returns the named sink of a pipeline, which writes to a cluster.
func NewSink(cluster kafka.Config, cfg kafkasink.Config, pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg, err := sinkConfig(cluster, cfg, pipeline, name, env.Logger)
	if err != nil {
		return nil, err
	}
	if cfg.Plain {
		s, err := kafkasink.NewPlain(cfg)
		if err != nil {
			return nil, err
		}
		return s, nil
	}
	s, err := kafkasink.New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}
