package storm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

const remedyCommit = "activate the topology until it has committed a batch, deactivate it and wait until currtx stops " +
	"changing; or take the positions from a file"

// ReadTrident reads the znodes of Trident's Kafka spouts: <root>/<id>/coordinator/currtx and, for each partition and
// transaction, <root>/<id>/user/<partition>/<txid>. root is Storm's transactional.zookeeper.root, and each id is a name
// that was passed to newStream.
//
// The rules follow storm-client 2.8.3, and are the same in storm-core 1.x:
//
//   - MasterBatchCoordinator.ack writes currtx = T+1 after T has committed. Transactions below currtx have committed,
//     and Storm would run currtx again. Each group of connected streams has its own coordinator and its own txids.
//   - A partition's znode of T says where T ended. It is written before T commits, and the znodes of earlier
//     transactions are deleted after T has succeeded. So the position comes from the newest transaction below currtx.
//   - Success is reported before currtx is written. A crash between the two leaves a znode of currtx and none below it.
//     The position is then where that transaction began.
//   - storm-kafka (TridentKafkaEmitter) writes offset and nextOffset, the first offsets of T and of the next batch.
//   - storm-kafka-client (KafkaTridentSpoutEmitter) writes firstOffset and lastOffset, both inclusive. For a batch
//     without records, 2.x writes the position minus 1 as both. 1.x repeats the previous znode, or writes null if the
//     partition has had no record yet. So firstOffset alone does not say where a batch began.
//   - A transactional spout writes null for a transaction in which it skips a partition (RotatingTransactionalState).
func ReadTrident(ctx context.Context, n Nodes, root string, ids ...string) (*Left, error) {
	var f findings
	streams := make([]stream, len(ids))
	for i, id := range ids {
		var err error
		if streams[i], err = f.readStream(ctx, n, join(root, id)); err != nil {
			return nil, err
		}
	}
	for i, s := range streams {
		current, err := s.firstUncommitted(streams)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			f.left.Current = current
		} else if f.left.Current != current {
			f.left.Current = 0
		}
		for _, p := range s.partitions {
			if err := f.readPartition(ctx, n, ids[i], p, current); err != nil {
				return nil, err
			}
		}
	}
	for _, s := range streams {
		switch after, err := readCurrent(ctx, n, s.path); {
		case err != nil:
			return nil, err
		case after != s.current:
			return nil, failure(s.path, "stop the topology, then import",
				"advanced from txid %d to txid %d while it was read", s.current, after)
		}
	}
	return f.result(join(root, ids[0]), "let the topology commit a batch, or give the right path and id")
}

// readPartition adds a partition's position: the end of the newest committed transaction, or else the start of the
// first uncommitted one. It passes over transactions that left null, which read nothing. If no transaction remains,
// the partition has no position, as in Storm.
func (f *findings) readPartition(ctx context.Context, n Nodes, stream string, p partitionNode, current int64) error {
	if len(p.txids) > 0 && p.txids[0] > current {
		f.fail(p.path, remedyCommit, "begins at txid %d, and txid %d is the first that hasn't committed", p.txids[0], current)
		return nil
	}
	candidates := slices.Clone(p.txids)
	committed, _ := slices.BinarySearch(candidates, current)
	slices.Reverse(candidates[:committed])
	for _, txid := range candidates {
		node := join(p.path, strconv.FormatInt(txid, 10))
		data, ok, err := n.Get(ctx, node)
		switch {
		case err != nil:
			return err
		case !ok:
			f.fail(node, "stop the topology, then import", "was removed while it was read")
			return nil
		}
		switch pos, err := tridentPosition(data, p.topic, p.number, txid < current, txid > p.txids[0]); {
		case errors.Is(err, errNull):
			continue
		case err != nil:
			f.fail(node, remedyCommit, "%w", err)
		default:
			pos.From = node
			pos.Txid = txid
			pos.Stream = stream
			pos.Current = current
			f.add(pos)
		}
		break
	}
	return nil
}

// tridentPosition parses the znode of a transaction. It returns where the transaction ended if it has committed, and
// otherwise where it began. afterNull says that an uncommitted transaction follows one that left null.
func tridentPosition(data []byte, topic string, partition int32, committed, afterNull bool) (p Position, err error) {
	o, err := parseObject(data)
	if err != nil {
		return p, err
	}
	_, old := o["nextOffset"]
	_, client := o["lastOffset"]
	switch {
	case old == client:
		return p, fmt.Errorf("has neither nextOffset nor lastOffset alone (%q)", clip(data))
	case client && topic == "":
		return p, errors.New("is storm-kafka-client's in a node of storm-kafka")
	case client:
		return o.clientPosition(topic, partition, committed, afterNull)
	}
	p.Topology = o.topology()
	if p.Topic, p.Partition, err = o.place(topic, partition); err != nil {
		return p, err
	}
	first, err := o.integer("offset", 0)
	if err != nil {
		return p, err
	}
	if p.Next, err = o.integer("nextOffset", 0); err != nil {
		return p, err
	}
	if p.Next < first {
		return p, fmt.Errorf("ends at %d, before it begins at %d", p.Next, first)
	}
	if !committed {
		p.Next = first
	}
	return p, nil
}

// clientPosition reads the metadata of storm-kafka-client, which names its partition in the path and, before 2.0, in the
// field tp.
func (o object) clientPosition(topic string, partition int32, committed, afterNull bool) (Position, error) {
	p := Position{Topic: topic, Partition: partition}
	p.Topology, _ = o["topologyId"].(string)
	if tp, ok := o["tp"].(map[string]any); ok {
		if _, _, err := object(tp).place(topic, partition); err != nil {
			return p, fmt.Errorf("in field %q %w", "tp", err)
		}
	}
	const none = -1 // a batch without records at the beginning of a partition
	first, err := o.integer("firstOffset", none)
	if err != nil {
		return p, err
	}
	last, err := o.integer("lastOffset", none)
	switch {
	case err != nil:
		return p, err
	case last < first:
		return p, fmt.Errorf("ends at %d, before it begins at %d", last, first)
	case committed:
		p.Next, err = next(last)
		return p, err
	case first < last && p.Topology != "": // since 2.0 only a batch with records has two offsets
		p.Next = first
		return p, nil
	case afterNull && p.Topology == "" && first != none: // 1.x had no earlier znode to repeat
		p.Next = first
		return p, nil
	case last == none:
		return p, nil
	}
	return p, errors.New("belongs to an uncommitted transaction whose start offset cannot be determined")
}
