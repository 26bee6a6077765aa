package deliver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// A sink that upserts must not delete a key that a sibling has. Its tombstone is dropped if the sibling writes the key
// in the same batch. If the sibling has written the key earlier, that row replaces the tombstone.
//
// The correction depends on the batch and the store, and not on which sinks have committed. A retry after a crash between
// two commits therefore makes the same one. No digest covers it, because a replay cannot know which sinks share a cluster.

// The tags of the entries that are sorted by topic and key. Within a key, the tombstone comes last.
const (
	siblingWrites  byte = iota // the value is the sibling's name
	siblingDeletes             // likewise
	siblingKeeps               // the value is the record that replaces the tombstone, or empty to drop it
	ownTombstone               // the value is its position in the output
)

// correction changes some tombstones of a sink's output.
type correction struct {
	computed *sink.Output
	// edits has an entry for each of them. The key is its position, and the value is as for siblingKeeps.
	edits *spill.SortBuffer
	space *spill.Space
}

func positionKey(position int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(position)) }

func positionOf(edit spill.Entry) int { return int(binary.BigEndian.Uint64(edit.Key)) }

func topicAndKey(r *sink.Record, defaultTopic string) []byte {
	return append(enc.AppendString(nil, cmp.Or(r.Topic, defaultTopic)), r.Key...)
}

func hasTombstone(out *sink.Output) bool {
	for _, r := range out.All() {
		if r.Value == nil {
			return true
		}
	}
	return false
}

// correctTombstones keeps a delivery from deleting the rows of its sink's siblings.
func (c *Targets) correctTombstones(ctx context.Context, d *delivery, res *compute.Result) (err error) {
	if len(d.siblings) == 0 || !c.upserts(d.target) || !hasTombstone(d.out) {
		return nil
	}
	space := res.Job.Space
	byKey := space.NewSortBuffer()
	defer byKey.Discard()
	for _, sibling := range d.siblings {
		sameKeys, err := sharePrefix(ctx, d.producer().KeyPrefix, sibling.producer().KeyPrefix)
		if err != nil {
			return err
		}
		if !sameKeys { // to Kafka, keys with different schema IDs are different keys
			continue
		}
		if err := addWritten(byKey, sibling, res.Outputs[slices.Index(c.sinks, sibling)]); err != nil {
			return err
		}
		if err := c.addKept(ctx, byKey, d.target, sibling, res); err != nil {
			return err
		}
	}
	if err := addTombstones(byKey, d); err != nil {
		return err
	}
	d.correction = &correction{computed: d.out, edits: editsOf(byKey, space), space: space}
	d.out, err = withRecords(*d.out, d.correction.read, derivedBytes(space), space)
	return err
}

// addWritten adds the keys of a sibling's output, which may be nil.
func addWritten(byKey *spill.SortBuffer, sibling *target, out *sink.Output) error {
	if out == nil {
		return nil
	}
	topic := sibling.producer().Topics().Default
	name := []byte(sibling.name)
	for _, r := range out.All() {
		tag := siblingWrites
		if r.Value == nil {
			tag = siblingDeletes
		}
		if r.Key != nil {
			byKey.Add(0, spill.Entry{Tag: tag, Key: topicAndKey(r, topic), Value: name})
		}
	}
	return out.Err()
}

// addKept adds the rows that a sink deletes, and that its sibling has from earlier batches.
func (c *Targets) addKept(ctx context.Context, byKey *spill.SortBuffer, t, sibling *target, res *compute.Result) error {
	p := c.cfg.Plan
	if p.SinkTraits[t.name].SharedRows == "" || p.SinkTraits[sibling.name].SharedRows == "" {
		return nil
	}
	kept, err := c.keptOutput(ctx, res, t.name, p.Sinks[slices.Index(c.sinks, sibling)])
	if err != nil || kept.Count == 0 {
		return err
	}
	canWrite, err := sharePrefix(ctx, t.producer().ValuePrefix, sibling.producer().ValuePrefix)
	if err != nil {
		return err
	}
	topic := sibling.producer().Topics().Default
	for _, r := range kept.All() {
		entry := spill.Entry{Tag: siblingKeeps, Key: topicAndKey(r, topic)}
		if canWrite {
			entry.Value = plan.AppendRecord(nil, *r)
		}
		if r.Value != nil {
			byKey.Add(0, entry)
		}
	}
	return kept.Err()
}

func sharePrefix(ctx context.Context, a, b func(context.Context) ([]byte, error)) (bool, error) {
	ofA, err := a(ctx)
	if err != nil {
		return false, err
	}
	ofB, err := b(ctx)
	return bytes.Equal(ofA, ofB), err
}

func addTombstones(byKey *spill.SortBuffer, d *delivery) error {
	topic := d.producer().Topics().Default
	position := 0
	for _, r := range d.out.All() {
		if r.Value == nil {
			byKey.Add(0, spill.Entry{Tag: ownTombstone, Key: topicAndKey(r, topic), Value: positionKey(position)})
		}
		position++
	}
	return d.out.Err()
}

// editsOf returns correction.edits.
func editsOf(byKey *spill.SortBuffer, space *spill.Space) *spill.SortBuffer {
	edits := space.NewSortBuffer()
	var key, kept []byte
	isKept := false
	writers := map[string]bool{} // the siblings whose last record of the key has a value
	for _, e := range byKey.All() {
		if !bytes.Equal(e.Key, key) {
			key = e.Key
			isKept = false
			clear(writers)
		}
		switch {
		case e.Tag == siblingWrites:
			writers[string(e.Value)] = true
		case e.Tag == siblingDeletes:
			delete(writers, string(e.Value))
		case e.Tag == siblingKeeps:
			isKept = true
			kept = e.Value
		case len(writers) > 0: // the clones let go of the blocks that were read from disk
			edits.Add(0, spill.Entry{Key: bytes.Clone(e.Value)})
		case isKept:
			edits.Add(0, spill.Entry{Key: bytes.Clone(e.Value), Value: bytes.Clone(kept)})
		}
	}
	edits.Pause()
	return edits
}

// read is the source of the corrected output.
func (c *correction) read(yield func(sink.Part) bool) error {
	nextEdit, stop := iter.Pull2(c.edits.All())
	defer stop()
	_, edit, hasEdit := nextEdit()
	position := -1
	for part := range c.computed.Pieces() {
		records := make([]sink.Record, 0, len(part.Records))
		for _, r := range part.Records {
			position++
			if !hasEdit || positionOf(edit) != position {
				records = append(records, r)
				continue
			}
			if len(edit.Value) > 0 {
				kept := plan.ReadRecord(enc.NewReader(edit.Value))
				r.Value = kept.Value
				r.Headers = kept.Headers
				records = append(records, r)
			}
			_, edit, hasEdit = nextEdit()
		}
		if c.space.Err() != nil || !yield(sink.Part{Partition: part.Partition, Records: records}) {
			break
		}
	}
	return cmp.Or(c.computed.Err(), c.space.Err())
}

// inComputed converts the refusals of the corrected output to those of the computed one.
func (c *correction) inComputed(refused []sink.Refusal) ([]sink.Refusal, error) {
	nextEdit, stop := iter.Pull2(c.edits.All())
	defer stop()
	_, edit, hasEdit := nextEdit()
	refused = slices.Clone(refused)
	dropped := 0
	for i := range refused {
		for hasEdit && positionOf(edit) <= refused[i].Index+dropped {
			if len(edit.Value) == 0 {
				dropped++
			}
			_, edit, hasEdit = nextEdit()
		}
		refused[i].Index += dropped
	}
	return refused, c.space.Err()
}
