package storm

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strconv"
)

// stream is what ZooKeeper holds of one Trident stream, apart from the offsets themselves.
type stream struct {
	path       string
	current    int64  // coordinator/currtx: the first transaction that is not known to have committed
	attempts   []byte // coordinator/currattempts
	partitions []partitionNode
}

// partitionNode is the znode of a partition. Its children are named after transactions.
type partitionNode struct {
	path   string
	topic  string // empty if the path does not contain it
	number int32
	txids  []int64 // ascending
}

// readStream reads a stream's coordinator and lists its partitions. Malformed znodes are added to f.
func (f *findings) readStream(ctx context.Context, n Nodes, path string) (s stream, err error) {
	s.path = path
	switch _, ok, err := n.Children(ctx, path); {
	case err != nil:
		return s, err
	case !ok:
		return s, failure(path, "set --zk-path to Storm's transactional.zookeeper.root and --spout-id to the stream's "+
			"name, and add the chroot if there is one", "doesn't exist")
	}
	if s.current, err = readCurrent(ctx, n, path); err != nil {
		return s, err
	}
	if s.attempts, _, err = n.Get(ctx, join(path, "coordinator/currattempts")); err != nil {
		return s, err
	}
	user := join(path, "user")
	dirs, _, err := n.Children(ctx, user)
	if err != nil {
		return s, err
	}
	err = walk(ctx, n, user, dirs, f, func(dir, topic string, number int32) error {
		names, _, err := n.Children(ctx, dir)
		if err != nil {
			return err
		}
		p := partitionNode{path: dir, topic: topic, number: number}
		for _, name := range names {
			txid, err := strconv.ParseInt(name, 10, 64)
			if err != nil || txid < 1 {
				f.fail(join(dir, name), "delete it if Storm did not write it", "is not named after a txid")
				return nil
			}
			p.txids = append(p.txids, txid)
		}
		slices.Sort(p.txids)
		s.partitions = append(s.partitions, p)
		return nil
	})
	return s, err
}

// readCurrent reads the currtx of the stream at path. Without that znode it is 1 (MasterBatchCoordinator.INIT_TXID).
func readCurrent(ctx context.Context, n Nodes, path string) (int64, error) {
	path = join(path, "coordinator/currtx")
	data, ok, err := n.Get(ctx, path)
	if err != nil || !ok {
		return 1, err
	}
	v, err := parse(data)
	if err != nil {
		return 0, failure(path, "take the positions from a file", "%w", err)
	}
	num, _ := v.(json.Number)
	txid, err := strconv.ParseInt(num.String(), 10, 64)
	if err != nil || txid < 1 {
		return 0, failure(path, "take the positions from a file", "holds %q, where a txid was expected", clip(data))
	}
	return txid, nil
}

// firstUncommitted returns the first transaction of s that has not committed.
//
// Storm numbers the transactions of unconnected streams separately, so this is the stream's own currtx, with one
// exception. Connected streams share a coordinator, which writes their currtx one after the other, and a crash can leave
// one of them behind by one. ZooKeeper does not record which streams are connected, so a stream that is one behind
// another is judged by its other znodes.
func (s *stream) firstUncommitted(all []stream) (int64, error) {
	begun, cleaned := false, s.current > 1
	for _, p := range s.partitions {
		begun = begun || slices.Contains(p.txids, s.current)
		cleaned = cleaned && (len(p.txids) == 0 || p.txids[0] >= s.current)
	}
	for _, other := range all {
		switch {
		case !begun || other.current-1 != s.current:
		case cleaned: // Storm deletes the znodes of earlier transactions only after this one has committed
			return other.current, nil
		case len(s.attempts) > 0 && bytes.Equal(s.attempts, other.attempts):
			return 0, failure(s.path, remedyCommit,
				"stopped during txid %d, which %s has committed: it has committed here too only if the streams are connected",
				s.current, other.path)
		}
	}
	return s.current, nil
}
