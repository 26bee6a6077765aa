package storm

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// Position is how far a topology has come in one partition.
type Position struct {
	Topic     string
	Partition int32
	Next      int64 // the offset to be processed next
	// From says where the position was found: the path of a znode, or a line of a file.
	From string
	// Txid is the Trident transaction that Next was taken from, or 0 if there are no transactions.
	Txid int64
	// Stream is the name of the Trident stream that read the partition, or empty.
	Stream string
	// Current is the first transaction of the partition's Trident stream that is not known to have committed.
	// Format.Settle needs it for the values of that stream's states. It is 0 where there are no transactions.
	Current int64
	// Topology names the topology that wrote the position, if it is known.
	Topology string
}

// Left is what a topology has left behind.
type Left struct {
	Positions []Position // by topic and partition, each once per stream
	// Current is the Position.Current of all streams. It is 0 if they differ, or if there are no transactions.
	Current int64
}

// Nodes are the nodes of ZooKeeper. Paths are absolute.
type Nodes interface {
	// Get returns the data of a node; ok is false if there is none.
	Get(ctx context.Context, path string) (data []byte, ok bool, err error)
	// Children returns the names of a node's children; ok is false if there is no such node.
	Children(ctx context.Context, path string) (names []string, ok bool, err error)
}

// findings collects positions and errors, so that all are reported together.
type findings struct {
	left Left
	errs []error
	seen map[at]string // where a partition was found
}

type at struct {
	topic     string
	partition int32
	stream    string
}

func (f *findings) add(p Position) {
	if f.seen == nil {
		f.seen = map[at]string{}
	}
	key := at{p.Topic, p.Partition, p.Stream}
	if other, ok := f.seen[key]; ok {
		f.fail(p.From, "select one of them by its path or id", "is about %s-%d, and so is %s", p.Topic, p.Partition, other)
		return
	}
	f.seen[key] = p.From
	f.left.Positions = append(f.left.Positions, p)
}

func (f *findings) fail(where, remedy, format string, args ...any) {
	f.errs = append(f.errs, failure(where, remedy, format, args...))
}

// failure returns the error for malformed content. where names the znode or the line of a file.
func failure(where, remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeRecordGarbled, "import", fmt.Errorf("%s "+format, append([]any{where}, args...)...), remedy)
}

// result returns the collected positions, sorted. It fails if any error was collected, or if there is no position.
func (f *findings) result(where, remedy string) (*Left, error) {
	if len(f.errs) > 0 {
		return nil, errors.Join(f.errs...)
	}
	if len(f.left.Positions) == 0 {
		return nil, failure(where, remedy, "holds no position")
	}
	sorting.Sort(f.left.Positions, func(a, b Position) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Stream, b.Stream))
	})
	return &f.left, nil
}
