package storm

import (
	"context"
	"io"

	"github.com/tridentd/tridentd/internal/client/storm"
)

type (
	// Position is the next offset that a topology would process in one partition.
	Position = storm.Position
	// Left holds the positions of a topology and its first transaction that is not known to have committed.
	Left = storm.Left
	// Nodes reads ZooKeeper nodes by absolute path.
	Nodes = storm.Nodes
	// Format is the way in which Trident stores the values of a map state.
	Format = storm.Format
)

// The formats of state values.
const (
	Plain         = storm.Plain         // the value itself
	Transactional = storm.Transactional // [txid, value]
	Opaque        = storm.Opaque        // [txid, current, previous]
)

// ParseFormat returns the format named plain, transactional or opaque.
func ParseFormat(name string) (Format, error) { return storm.ParseFormat(name) }

// ReadSpout reads the nodes of storm-kafka's KafkaSpout. root and id are the zkRoot and id of its SpoutConfig.
func ReadSpout(ctx context.Context, n Nodes, root, id string) (*Left, error) {
	return storm.ReadSpout(ctx, n, root, id)
}

// ReadTrident reads the nodes of Trident's Kafka spouts. root is Storm's transactional.zookeeper.root, and ids are the
// names passed to newStream in one topology.
func ReadTrident(ctx context.Context, n Nodes, root string, ids ...string) (*Left, error) {
	return storm.ReadTrident(ctx, n, root, ids...)
}

// ReadFile reads positions from JSON objects or CSV rows with the fields topic, partition and next. It also accepts the
// output of offsets export. Errors refer to the input as name.
func ReadFile(name string, r io.Reader) (*Left, error) { return storm.ReadFile(name, r) }

// Committed interprets a consumer group commit of storm-kafka-client's KafkaSpout. It returns the next offset to
// process and the topology that committed it.
func Committed(offset int64, metadata string) (int64, string, error) {
	return storm.Committed(offset, metadata)
}

// Inclusive reports whether a commit's metadata shows that the committed offset has already been processed, as in
// storm-kafka-client before 1.1.2.
func Inclusive(metadata string) bool { return storm.Inclusive(metadata) }
