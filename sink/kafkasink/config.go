package kafkasink

import (
	"context"
	"hash/crc32"
	"hash/fnv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Defaults of Config.
const (
	DefaultTransactionTimeout = time.Minute
	DefaultTimeout            = 30 * time.Second
	DefaultMaxRecordBytes     = 1_000_012 // the brokers' default message.max.bytes, less a batch's header
)

// refreshEvery is the interval at which an unchanged progress is rewritten, because Kafka expires the offsets of a
// group without members.
const refreshEvery = time.Hour

// Config says where to write. Zero fields keep their defaults; Pipeline, Sink and Topic have none.
type Config struct {
	Pipeline, Sink string
	// Topic is the default topic for records. The progress is stored as an offset of its partition 0.
	Topic string
	// Plain disables transactions. It requires NewPlain instead of New.
	Plain bool
	// Client holds the connection options.
	Client []kgo.Opt
	// Compression of the records sent: none, gzip, snappy, lz4, zstd; empty: none.
	Compression string
	// Partitioner maps a key to a partition in [0, n), and must be a pure function; see Partitioners. nil means
	// murmur2.
	Partitioner func(key []byte, n int) int
	// TransactionTimeout is Kafka's transaction.timeout.ms, after which brokers abort an open transaction. It must not
	// exceed their transaction.max.timeout.ms, and is doubled up to that limit for a batch that needs more time.
	TransactionTimeout time.Duration
	// ExactTimestamps sends every timestamp as it is. By default, one that the topic would refuse, or that leaves
	// less than a quarter of its retention, is moved to the nearest time that does not.
	ExactTimestamps bool
	// Keyless declares that no record has a key, so that Check reports a compacted topic, and such a topic stops the
	// run instead of refusing every record.
	Keyless bool
	// Routed declares that records name their own topics, so that Check does not require Topic to take keyless records.
	Routed bool
	// Deletes declares that the sink writes tombstones. Each key then stays in its partition when a topic gains partitions.
	// Without it, that holds only for a compacted topic, and from the sink's first tombstone on.
	Deletes bool
	// MaxRecordBytes bounds a record, with its key and headers.
	MaxRecordBytes int32
	// AcceptLossUpTo lets the sink continue although the brokers have lost output of batches up to this txid. Any other
	// loss fails it with batch.CodeLogTruncated.
	AcceptLossUpTo batch.Txid
	// Head returns the prefix of each non-null record value: its schema ID. It is called at each claim, and digests
	// exclude its result. nil means no prefix.
	Head func(ctx context.Context) ([]byte, error)
	// KeyHead is like Head, for each non-null key, including that of a tombstone. The partitioner gets the key with this
	// prefix, as in Kafka's own clients.
	KeyHead func(ctx context.Context) ([]byte, error)
	// Register has the functions that register the schemas for a topic that a record names. Each batch calls them before
	// its first record for that topic.
	Register []func(ctx context.Context, topic string) error
	// KeyFormat identifies the schema of the keys; empty for text. If it or the result of KeyHead changes, a
	// transactional sink with Deletes fails until Forget, because its tombstones would miss their rows.
	KeyFormat string
	// Timeout limits each step that waits for the brokers.
	Timeout time.Duration
	Logger  hclog.Logger
}

// TransactionalID returns the transactional ID of a pipeline's sink.
func TransactionalID(pipeline, name string) string { return "tridentd.sink." + pipeline + "." + name }

// Group returns the consumer group that holds a sink's progress. Pipeline and sink names never contain a dot, except
// in the suffix that names a slot.
func Group(pipeline, name string) string { return groupPrefix + pipeline + "." + name }

const groupPrefix = "tridentd.sink."

func configError(field, remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka sink", phrase.SettingErrorf(field, format, args...), remedy)
}

// Partitioners match the defaults of other clients, so that topics can be shared with them: murmur2 for Kafka's own
// (nil), crc32 for librdkafka, and fnv1a for Sarama.
var Partitioners = map[string]func(key []byte, n int) int{
	"murmur2": nil,
	"crc32":   func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) },
	"fnv1a": kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(key) // it never fails
		return h.Sum32()
	}),
}

var codecs = map[string]kgo.CompressionCodec{
	"": kgo.NoCompression(), "none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (c *Config) validate() error {
	if c.Topic == "" {
		return configError("topic", "name the topic to write to", "none is given")
	}
	if err := names.CheckTopic(c.Topic); err != nil {
		return configError("topic", "name one topic; "+names.TopicRule, "%w", err)
	}
	if _, ok := codecs[c.Compression]; !ok {
		return configError("compression", "write none, gzip, snappy, lz4 or zstd", "%q is unknown", c.Compression)
	}
	if c.Plain && c.Deletes && c.KeyHead != nil {
		return configError("transactions", "turn them on, or encode the key without a registry",
			"without them, the sink cannot notice a new ID of the key's schema, and its tombstones would miss their rows")
	}
	for _, f := range []struct {
		name  string
		value int64
	}{
		{"transaction_timeout", int64(c.TransactionTimeout)}, {"timeout", int64(c.Timeout)}, {"max_record_bytes", int64(c.MaxRecordBytes)},
	} {
		if f.value < 0 {
			return configError(f.name, "give a positive value, or leave it out", "%d is negative", f.value)
		}
	}
	if c.TransactionTimeout == 0 {
		c.TransactionTimeout = DefaultTransactionTimeout
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.MaxRecordBytes == 0 {
		c.MaxRecordBytes = DefaultMaxRecordBytes
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return nil
}
