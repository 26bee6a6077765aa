package remote

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file encodes the calls and replies between the master and the slots. They are never stored.

// WireVersion changes with whatever workers of different builds exchange or share, and then prevents a rolling upgrade:
// workers of different wire versions do not join one cluster. The calls and replies in this file may change without it,
// because they carry the pipeline's version, which covers the build, and those of other versions are dropped.
const WireVersion = 4

// The first byte of a step. A call has one step, or one for each exchange of a round; its reply has a stepReply for each.
const (
	opNone       = iota // never sent: no step is scheduled
	opJob               // the choices, the job and its allotment, followed by a run's first call to the slot
	opRead              // the number of workers that read, Sizing.RangeBytes, and the indices of the slot's ranges
	opServe             // an exchangeRequest: answer the keys of a lookup
	opExchange          // an exchangeRequest: run the slot's shards
	opEmit              // an exchangeRequest: emit the rows of closing windows
	opPrepare           // the windows to drop
	opSendOutput        // nothing: send other slots the records that they deliver
)

func malformed(err error) error {
	if err == nil {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeInternal, "exchange",
		fmt.Errorf("a message of another worker cannot be read: %w", err), "")
}

func appendInt(b []byte, n int) []byte { return enc.AppendUvarint(b, uint64(n)) }

// readIndex reads a number below limit. It returns 0 if in has failed.
func readIndex(in *enc.Reader, limit int) int {
	n := in.Uvarint()
	if n >= uint64(limit) {
		in.Fail("index %d of %d", n, limit)
		return 0
	}
	return int(n)
}

func appendInts(b []byte, list []int) []byte { return enc.AppendList(b, list, appendInt) }

func readInts(in *enc.Reader, limit int) []int {
	return enc.ReadList(in, func(in *enc.Reader) int { return readIndex(in, limit) })
}

func appendStrings(b []byte, list []string) []byte { return enc.AppendList(b, list, enc.AppendString) }
func readStrings(in *enc.Reader) []string          { return enc.ReadList(in, (*enc.Reader).String) }
func readByteLists(in *enc.Reader) [][]byte        { return enc.ReadList(in, (*enc.Reader).Bytes) }

func appendTaskID(b []byte, id compute.TaskID) []byte { return appendInt(appendInt(b, id.Stage), id.N) }

func readTaskID(in *enc.Reader) compute.TaskID {
	return compute.TaskID{Stage: int(in.Uint32()), N: int(in.Uint32())}
}

func appendPosition(b []byte, p batch.Position) []byte {
	b = enc.AppendVarint(exchange.AppendPartition(b, p.Partition), p.Next)
	return enc.AppendVarint(enc.AppendString(b, p.Identity), int64(p.LeaderEpoch))
}

func readPosition(in *enc.Reader) batch.Position {
	return batch.Position{
		Partition: exchange.ReadPartition(in), Next: in.Varint(), Identity: in.String(), LeaderEpoch: in.Int32(),
	}
}

// appendJob appends what the tasks of a batch depend on. before holds the previous batch's event times.
func appendJob(b []byte, j *compute.Job, before *watermark.Times) []byte {
	b = enc.AppendUvarint(enc.AppendUvarint(b, uint64(j.Txid)), uint64(j.Attempt.Epoch))
	b = enc.AppendUint64(enc.AppendTime(enc.AppendUvarint(b, uint64(j.Attempt.N)), j.Time), j.Seed)
	b = enc.AppendList(b, j.Ranges, func(b []byte, r batch.Range) []byte {
		return enc.AppendVarint(enc.AppendVarint(appendPosition(b, r.Position()), r.Start), before.PartTime(r.Partition))
	})
	b = enc.AppendList(enc.AppendList(b, j.Idle, exchange.AppendPartition), j.Joined, appendPosition)
	b = enc.AppendList(b, j.Drain, func(b []byte, a batch.Advance) []byte {
		return enc.AppendVarint(enc.AppendString(b, a.Source), a.Time)
	})
	b = enc.AppendList(b, before.Marks, enc.AppendVarint)
	b = enc.AppendBool(enc.AppendBool(enc.AppendUvarint(b, uint64(j.Semantics)), j.Amending), j.Peeks != nil)
	b = enc.AppendList(b, j.Refusals(), appendRefusal) // tasks need only those of sinks
	return enc.AppendList(b, j.Versions, func(b []byte, c *compute.TableVersion) []byte { return enc.AppendUint64(b, c.Table.Digest) })
}

// readJob returns a job without its static tables, and their digests.
func readJob(in *enc.Reader, log hclog.Logger) (_ *compute.Job, before *watermark.Times, tables []uint64) {
	b := &batch.Batch{
		Txid: batch.Txid(in.Uvarint()), Attempt: batch.Attempt{Epoch: batch.Epoch(in.Uvarint()), N: in.Uint32()},
		Time: in.Time(), Seed: in.Uint64(),
	}
	before = &watermark.Times{Parts: map[batch.Partition]int64{}}
	b.Ranges = enc.ReadList(in, func(in *enc.Reader) batch.Range {
		end, start := readPosition(in), in.Varint()
		before.Parts[end.Partition] = in.Varint()
		return batch.Range{
			Partition: end.Partition, Start: start, End: end.Next, Identity: end.Identity, LeaderEpoch: end.LeaderEpoch,
		}
	})
	b.Idle, b.Joined = enc.ReadList(in, exchange.ReadPartition), enc.ReadList(in, readPosition)
	b.Drain = enc.ReadList(in, func(in *enc.Reader) batch.Advance {
		return batch.Advance{Source: in.String(), Time: in.Varint()}
	})
	before.Marks = enc.ReadList(in, (*enc.Reader).Varint)
	j := &compute.Job{Batch: b, Semantics: txstate.Semantics(in.Uvarint()), Amending: in.Bool(), Record: &compute.Record{}}
	if in.Bool() {
		j.Peeks = compute.NewPeekLog(log, b.Txid)
	}
	j.Record.Refusals = enc.ReadList(in, readRefusal)
	return j, before, enc.ReadList(in, (*enc.Reader).Uint64)
}

// exchangeRequest asks a slot for its part of an exchange.
type exchangeRequest struct {
	compute.Bounds
	senders []compute.TaskID // of a lookup: the tasks that have deltas, in order
	emitter int              // the slot that emits the rows of closing windows
	turn
}

func (q *exchangeRequest) append(op byte) []byte {
	b := enc.AppendList(appendInt([]byte{op}, q.Number), q.senders, appendTaskID)
	b = enc.AppendList(enc.AppendList(b, q.Closing, enc.AppendBytes), q.ClosingSpans, func(b []byte, s compute.KeySpan) []byte {
		return enc.AppendNullable(enc.AppendNullable(b, s.From), s.To)
	})
	return enc.AppendVarint(enc.AppendVarint(appendInt(appendInt(appendInt(b, q.round), q.workers), q.emitter), q.Now), q.Horizon)
}

func readExchangeRequest(in *enc.Reader, p *plan.Plan) (q exchangeRequest) {
	q.Number, q.senders, q.Closing = readIndex(in, len(p.Exchanges)), enc.ReadList(in, readTaskID), readByteLists(in)
	q.ClosingSpans = enc.ReadList(in, func(in *enc.Reader) compute.KeySpan { return compute.KeySpan{From: in.Nullable(), To: in.Nullable()} })
	q.round, q.workers = int(in.Uint32()), int(in.Uint32())
	q.emitter, q.Now, q.Horizon = readIndex(in, p.Cluster.Slots), in.Varint(), in.Varint()
	return q
}

// appendDrops appends the windows that write sets drop, by state.
func appendDrops(b []byte, sets []*state.WriteSet) []byte {
	var dropping []*state.WriteSet
	for _, s := range sets {
		if len(s.DropWindows) > 0 {
			dropping = append(dropping, s)
		}
	}
	return enc.AppendList(b, dropping, func(b []byte, s *state.WriteSet) []byte {
		return enc.AppendList(enc.AppendString(b, s.State), s.DropWindows, enc.AppendBytes)
	})
}

// stepReply is the outcome of one step on one slot.
type stepReply struct {
	compute.ShareOutput           // its tasks travel without their deltas
	closed              int       // the number of rows that were sent to the emitter
	cuts                []cut     // if there are any, the slot has not read its ranges to their ends, and reports no tasks
	fed                 []inboxID // what its tasks have sent deltas to
}

// inboxID names the input of an exchange on one slot.
type inboxID struct{ exchange, slot int }

// add joins the reply of another slot.
func (r *stepReply) add(o stepReply) {
	r.Tasks = append(r.Tasks, o.Tasks...)
	r.Changes = append(r.Changes, o.Changes...)
	r.Reads += o.Reads
	r.Wake = min(r.Wake, o.Wake)
	r.closed += o.closed
	r.cuts = append(r.cuts, o.cuts...)
	r.fed = append(r.fed, o.fed...)
}

// decodedBytes is about the memory that the reply takes once it is decoded, besides its keys and values.
func (r *stepReply) decodedBytes() (n int) {
	for _, t := range r.Tasks {
		for _, records := range t.Sinks {
			n += len(records) * new(sink.Record).Size()
		}
	}
	for _, c := range r.Changes {
		for _, writes := range c.Set.Shards {
			n += len(writes) * spill.WriteBytes
		}
	}
	return n
}

func (r *stepReply) append(b []byte) []byte {
	const recordOverhead, taskOverhead = 24, 128
	size := 0 // about that of the sinks' records, which may be most of a batch
	for _, t := range r.Tasks {
		size += taskOverhead
		for _, records := range t.Sinks {
			for i := range records {
				size += len(records[i].Key) + len(records[i].Value) + recordOverhead
			}
		}
	}
	b = enc.AppendList(enc.AppendList(slices.Grow(b, size), r.Tasks, appendTask), r.Changes, appendChange)
	b = enc.AppendList(b, r.fed, func(b []byte, to inboxID) []byte { return appendInt(appendInt(b, to.exchange), to.slot) })
	b = enc.AppendVarint(b, r.Reads)
	return enc.AppendList(appendInt(enc.AppendVarint(b, r.Wake), r.closed), r.cuts, func(b []byte, c cut) []byte {
		return enc.AppendVarint(enc.AppendVarint(enc.AppendVarint(appendInt(b, c.index), c.offset), c.fitting), c.recordBytes)
	})
}

// readReply reads a reply, which then refers to the reader's memory.
func (r *Dispatcher) readReply(in *enc.Reader) (reply stepReply) {
	reply.Tasks, reply.Changes = enc.ReadList(in, r.readTask), enc.ReadList(in, r.readChange)
	for range in.Count(2) {
		reply.fed = append(reply.fed, inboxID{readIndex(in, len(r.plan.Exchanges)), readIndex(in, r.plan.Cluster.Slots)})
	}
	reply.Reads, reply.Wake, reply.closed = in.Varint(), in.Varint(), int(in.Uint32())
	for range in.Count(4) {
		reply.cuts = append(reply.cuts, cut{int(in.Uint32()), in.Varint(), in.Varint(), in.Varint()})
	}
	return reply
}

func appendTask(b []byte, t compute.Task) []byte {
	out := *t.TaskOutput
	out.Deltas = nil
	b = enc.AppendVarint(append(appendTaskID(exchange.Append(b, &out), t.ID), byte(t.Policy)), int64(t.Took))
	for _, f := range t.Feeds {
		b = appendStrings(enc.AppendVarint(appendInt(b, f.Deltas), f.Bytes), f.Starts)
	}
	return b
}

func (r *Dispatcher) readTask(in *enc.Reader) compute.Task {
	t := compute.Task{
		TaskOutput: exchange.Read(in, r.program.Shards), ID: readTaskID(in), Policy: plan.OnBad(in.Byte()),
		Took: time.Duration(in.Varint()), Feeds: make([]compute.DeltaSummary, len(r.plan.Exchanges)),
	}
	for i := range t.Feeds {
		t.Feeds[i] = compute.DeltaSummary{Deltas: int(in.Uint32()), Bytes: in.Varint(), Starts: readStrings(in)}
	}
	return t
}

func appendChange(b []byte, c compute.Change) []byte {
	b = enc.AppendUint64(enc.AppendVarint(enc.AppendString(b, c.Set.State), c.Set.Writes), c.Set.Digest)
	b = enc.AppendList(b, c.Set.Shards, func(b []byte, writes []state.Write) []byte {
		return enc.AppendList(b, writes, func(b []byte, w state.Write) []byte {
			return enc.AppendNullable(enc.AppendBytes(append(b, byte(w.Op)), w.Key), w.Value)
		})
	})
	return appendStrings(appendStrings(b, c.Starts), c.Expired)
}

func (r *Dispatcher) readChange(in *enc.Reader) compute.Change {
	set := &state.WriteSet{State: in.String(), Writes: in.Varint(), Digest: in.Uint64()}
	set.Shards = enc.ReadList(in, func(in *enc.Reader) []state.Write {
		return enc.ReadList(in, func(in *enc.Reader) state.Write {
			return state.Write{Op: state.Op(in.Byte()), Key: in.Bytes(), Value: in.Nullable()}
		})
	})
	if n := len(set.Shards); n != 0 && n != r.program.Shards {
		in.Fail("a write set of %d shards", n)
	}
	return compute.Change{Set: set, Starts: readStrings(in), Expired: readStrings(in)}
}

// AppendError encodes an error for another worker. Its cause becomes text.
func AppendError(b []byte, err error) []byte {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		e = batch.NewError(batch.KindOf(err), batch.CodeOf(err), "", err, "")
	}
	b = appendStrings(append(b, byte(e.Kind)), []string{string(e.Code), e.Op, fmt.Sprint(e.Err), e.Remedy})
	return enc.AppendVarint(exchange.AppendPartition(b, e.Partition), e.Offset)
}

// DecodeError reads what AppendError wrote.
func DecodeError(b []byte) *batch.Error {
	in := enc.NewReader(b)
	kind, texts, partition, offset := batch.Kind(in.Byte()), readStrings(in), exchange.ReadPartition(in), in.Varint()
	if in.Done() != nil || len(texts) != 4 {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "exchange",
			fmt.Errorf("another worker has failed with an error that cannot be read: %q", b), "")
	}
	return batch.NewError(kind, batch.Code(texts[0]), texts[1], errors.New(texts[2]), texts[3]).At(partition, offset)
}
