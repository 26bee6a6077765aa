package exchange

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// wireVersion is the first byte of an encoded TaskOutput. The encoding is never stored.
const wireVersion = 7

// Wire is an Exchange that encodes and decodes every output. Determinism tests use it to show in one process that no
// result depends on memory shared between stages, which the workers of a cluster do not have.
type Wire struct {
	Memory
	Shards int // the pipeline's number of shards
}

// Send implements [Exchange].
func (w *Wire) Send(ctx context.Context, stage Stage, out *TaskOutput) error {
	decoded, err := Decode(Append(nil, out), w.Shards)
	if err != nil {
		return err
	}
	for i, d := range out.Deltas {
		if d.Runs() != nil { // these are encoded already, and only a single process has them
			decoded.Deltas[i] = d
		}
	}
	return w.Memory.Send(ctx, stage, decoded)
}

// Append appends the wire format of out to b.
func Append(b []byte, out *TaskOutput) []byte {
	b = append(b, wireVersion)
	b = enc.AppendUvarint(b, uint64(out.Task))
	b = AppendPartition(b, out.Partition)
	b = enc.AppendVarint(b, out.Input.Records)
	b = enc.AppendVarint(b, out.Input.Bytes)
	b = enc.AppendUint64(b, out.Input.Digest)
	b = enc.AppendVarint(b, out.EventTime)
	b = enc.AppendBool(b, out.ShowsTime)
	b = enc.AppendVarint(b, out.Filtered)
	b = appendRowCounts(b, out.Rows)
	b = enc.AppendVarint(b, out.FirstTimestamp)
	b = enc.AppendString(b, out.UnknownSchemas)
	b = enc.AppendNullable(b, out.Keys)
	b = enc.AppendList(b, out.Deltas, appendDeltas)
	b = enc.AppendList(b, out.Sinks, func(b []byte, rs []sink.Record) []byte { return enc.AppendList(b, rs, plan.AppendRecord) })
	b = enc.AppendList(b, out.Kept, appendKept)
	b = enc.AppendList(b, out.Warnings, appendWarning)
	b = enc.AppendList(b, out.LateVersions, plan.AppendRejected)
	return enc.AppendList(b, out.Rejected, plan.AppendRejected)
}

// Decode reads what Append wrote, for a pipeline with the given number of shards. The result refers to b.
func Decode(b []byte, shards int) (*TaskOutput, error) {
	r := enc.NewReader(b)
	out := Read(r, shards)
	if err := r.Done(); err != nil {
		return nil, err
	}
	return out, nil
}

// Read is Decode for an output within a longer message.
func Read(r *enc.Reader, shards int) *TaskOutput {
	if v := r.Byte(); v != wireVersion {
		r.Fail("task output of version %d, expected version %d", v, wireVersion)
	}
	out := &TaskOutput{
		Task:      int(r.Uint32()),
		Partition: ReadPartition(r),
		Input:     batch.Input{Records: r.Varint(), Bytes: r.Varint(), Digest: r.Uint64()},
		EventTime: r.Varint(),
		ShowsTime: r.Bool(),
		Filtered:  r.Varint(),
		Rows:      readRowCounts(r),
	}
	out.FirstTimestamp = r.Varint()
	out.UnknownSchemas = r.String()
	out.Keys = r.Nullable()
	out.Deltas = enc.ReadList(r, func(r *enc.Reader) plan.DeltasFor { return readDeltas(r, shards) })
	out.Sinks = enc.ReadList(r, func(r *enc.Reader) []sink.Record { return enc.ReadList(r, plan.ReadRecord) })
	out.Kept = enc.ReadList(r, readKept)
	out.Warnings = enc.ReadList(r, readWarning)
	out.LateVersions = enc.ReadList(r, plan.ReadRejected)
	out.Rejected = enc.ReadList(r, plan.ReadRejected)
	return out
}

// AppendPartition appends the wire format of p.
func AppendPartition(b []byte, p batch.Partition) []byte {
	return enc.AppendVarint(enc.AppendString(enc.AppendString(b, p.Source), p.Topic), int64(p.Number))
}

// ReadPartition reads what AppendPartition wrote.
func ReadPartition(r *enc.Reader) batch.Partition {
	return batch.Partition{Source: r.String(), Topic: r.String(), Number: r.Int32()}
}

func appendRowCounts(b []byte, c plan.RowCounts) []byte {
	return enc.AppendList(enc.AppendVarint(b, c.Emitted), c.Sent, func(b []byte, s plan.SentRows) []byte {
		return enc.AppendVarint(enc.AppendVarint(enc.AppendUvarint(b, uint64(s.To)), s.Rows), s.Retractions)
	})
}

func readRowCounts(r *enc.Reader) plan.RowCounts {
	return plan.RowCounts{Emitted: r.Varint(), Sent: enc.ReadList(r, func(r *enc.Reader) plan.SentRows {
		return plan.SentRows{To: int(r.Uint32()), Rows: r.Varint(), Retractions: r.Varint()}
	})}
}

// appendDeltas keeps the order in which the deltas were added, which order-sensitive aggregates and lookups depend on.
func appendDeltas(b []byte, d plan.DeltasFor) []byte {
	return enc.AppendList(enc.AppendUvarint(b, uint64(d.To)), d.InOrder(), func(b []byte, e plan.Delta) []byte {
		return enc.AppendBytes(enc.AppendBytes(enc.AppendUvarint(b, uint64(e.Shard())), d.Key(&e)), d.Value(&e))
	})
}

func readDeltas(r *enc.Reader, shards int) plan.DeltasFor {
	d := plan.DeltasFor{To: int(r.Uint32()), Deltas: new(plan.Deltas)}
	d.Reset(shards)
	for range r.Count(3) {
		shard := r.Uvarint()
		if shard >= uint64(shards) {
			r.Fail("a delta for shard %d of %d", shard, shards)
		} else if err := d.AddAt(int(shard), r.Bytes(), r.Bytes()); err != nil {
			r.Fail("%v", err)
		}
	}
	d.Finish()
	return d
}

func appendWarning(b []byte, w plan.Warning) []byte {
	b = enc.AppendString(enc.AppendString(enc.AppendString(b, w.Subject), w.Text), w.Remedy)
	return enc.AppendVarint(b, w.Count)
}

func readWarning(r *enc.Reader) plan.Warning {
	return plan.Warning{Subject: r.String(), Text: r.String(), Remedy: r.String(), Count: r.Varint()}
}

func appendKept(b []byte, k Kept) []byte {
	return enc.AppendBool(enc.AppendUint64(enc.AppendVarint(b, k.Records), k.Digest), k.Moves)
}

func readKept(in *enc.Reader) Kept {
	return Kept{Records: in.Varint(), Digest: in.Uint64(), Moves: in.Bool()}
}
