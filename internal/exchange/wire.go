package exchange

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// wireVersion is the first byte of an encoded TaskOutput. The encoding is never stored.
const wireVersion = 1

// Wire is an in-process Exchange that encodes and decodes every output, as a transport between processes would.
// Determinism tests use it to show that no result depends on memory shared between stages.
type Wire struct {
	Memory
	Shards int // of the pipeline
}

// Send implements [Exchange].
func (w *Wire) Send(ctx context.Context, stage Stage, out *TaskOutput) error {
	decoded, err := Decode(Append(nil, out), w.Shards)
	if err != nil {
		return err
	}
	return w.Memory.Send(ctx, stage, decoded)
}

// Append appends the wire format of out to b.
func Append(b []byte, out *TaskOutput) []byte {
	b = append(b, wireVersion)
	b = enc.AppendUvarint(b, uint64(out.Task))
	b = appendPartition(b, out.Partition)
	b = enc.AppendVarint(b, out.Input.Records)
	b = enc.AppendVarint(b, out.Input.Bytes)
	b = enc.AppendUint64(b, out.Input.Digest)
	b = enc.AppendVarint(b, out.EventTime)
	b = enc.AppendVarint(b, out.Filtered)
	b = appendList(b, out.Deltas, appendDeltas)
	b = appendList(b, out.Sinks, func(b []byte, rs []sink.Record) []byte { return appendList(b, rs, appendRecord) })
	b = appendList(b, out.Warnings, appendWarning)
	return appendList(b, out.Rejected, appendRejected)
}

// Decode reads what Append wrote, for a pipeline with the given number of shards. The result refers to b.
func Decode(b []byte, shards int) (*TaskOutput, error) {
	r := enc.NewReader(b)
	if v := r.Byte(); r.Err() == nil && v != wireVersion {
		return nil, fmt.Errorf("%w: task output of version %d, expected version %d", enc.ErrMalformed, v, wireVersion)
	}
	out := &TaskOutput{
		Task:      int(r.Uint32()),
		Partition: readPartition(r),
		Input:     batch.Input{Records: r.Varint(), Bytes: r.Varint(), Digest: r.Uint64()},
		EventTime: r.Varint(),
		Filtered:  r.Varint(),
	}
	for range r.Count(1) {
		d, err := readDeltas(r, shards)
		if err != nil {
			return nil, err
		}
		out.Deltas = append(out.Deltas, d)
	}
	out.Sinks = readList(r, func(r *enc.Reader) []sink.Record { return readList(r, readRecord) })
	out.Warnings = readList(r, readWarning)
	out.Rejected = readList(r, readRejected)
	if err := r.Done(); err != nil {
		return nil, err
	}
	return out, nil
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = enc.AppendUvarint(b, uint64(len(list)))
	for _, v := range list {
		b = appendOne(b, v)
	}
	return b
}

func readList[T any](r *enc.Reader, readOne func(*enc.Reader) T) (list []T) {
	for n := r.Count(1); n > 0 && r.Err() == nil; n-- {
		list = append(list, readOne(r))
	}
	return list
}

func appendPartition(b []byte, p batch.Partition) []byte {
	return enc.AppendVarint(enc.AppendString(enc.AppendString(b, p.Source), p.Topic), int64(p.Number))
}

func readPartition(r *enc.Reader) batch.Partition {
	return batch.Partition{Source: r.String(), Topic: r.String(), Number: r.Int32()}
}

// appendDeltas keeps the order in which the deltas were added, which order-sensitive aggregates and lookups depend on.
func appendDeltas(b []byte, d *plan.Deltas) []byte {
	return appendList(b, d.InOrder(), func(b []byte, e plan.Delta) []byte {
		return enc.AppendBytes(enc.AppendBytes(enc.AppendUvarint(b, uint64(e.Shard())), d.Key(&e)), d.Value(&e))
	})
}

func readDeltas(r *enc.Reader, shards int) (*plan.Deltas, error) {
	d := new(plan.Deltas)
	d.Reset(shards)
	for range r.Count(3) {
		shard := r.Uvarint()
		if shard >= uint64(shards) {
			return nil, fmt.Errorf("%w: a delta for shard %d of %d", enc.ErrMalformed, shard, shards)
		}
		if err := d.AddAt(int(shard), r.Bytes(), r.Bytes()); err != nil {
			return nil, err
		}
	}
	d.Finish()
	return d, r.Err()
}

func appendHeader(b []byte, h batch.Header) []byte {
	return enc.AppendNullable(enc.AppendString(b, h.Key), h.Value)
}

func readHeader(r *enc.Reader) batch.Header {
	return batch.Header{Key: r.String(), Value: r.Nullable()}
}

func appendRecord(b []byte, rec sink.Record) []byte {
	b = enc.AppendVarint(enc.AppendString(enc.AppendVarint(b, rec.Offset), rec.Topic), rec.Timestamp)
	b = enc.AppendNullable(enc.AppendNullable(b, rec.Key), rec.Value)
	return appendList(b, rec.Headers, appendHeader)
}

func readRecord(r *enc.Reader) sink.Record {
	return sink.Record{
		Offset: r.Varint(), Topic: r.String(), Timestamp: r.Varint(),
		Key: r.Nullable(), Value: r.Nullable(), Headers: readList(r, readHeader),
	}
}

func appendRejected(b []byte, row plan.Rejected) []byte {
	b = enc.AppendVarint(enc.AppendVarint(enc.AppendString(b, string(row.Kind)), row.Offset), row.Timestamp)
	b = enc.AppendNullable(enc.AppendNullable(b, row.Key), row.Value)
	b = appendList(b, row.Headers, appendHeader)
	b = enc.AppendString(enc.AppendString(enc.AppendString(b, row.Step), row.Cause), row.Remedy)
	if b = enc.AppendBool(b, row.From != nil); row.From != nil {
		b = enc.AppendVarint(appendPartition(b, row.From.Partition), row.From.Offset)
	}
	return b
}

func readRejected(r *enc.Reader) plan.Rejected {
	row := plan.Rejected{
		Kind: plan.RejectKind(r.String()), Offset: r.Varint(), Timestamp: r.Varint(),
		Key: r.Nullable(), Value: r.Nullable(), Headers: readList(r, readHeader),
		Step: r.String(), Cause: r.String(), Remedy: r.String(),
	}
	if r.Bool() {
		row.From = &plan.Origin{Partition: readPartition(r), Offset: r.Varint()}
	}
	return row
}

func appendWarning(b []byte, w plan.Warning) []byte {
	return enc.AppendString(enc.AppendString(enc.AppendString(b, w.Subject), w.Text), w.Remedy)
}

func readWarning(r *enc.Reader) plan.Warning {
	return plan.Warning{Subject: r.String(), Text: r.String(), Remedy: r.String()}
}
