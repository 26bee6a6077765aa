package remote

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file encodes the master's calls to the slots, and reply.go their replies. They are never stored.

// WireVersion must be raised when anything changes that workers of different builds exchange or share. That prevents a
// rolling upgrade, because workers of different wire versions do not join one cluster. Calls and replies can change
// without it: they carry the pipeline's version, which covers the build, and workers drop those of other versions.
const WireVersion = 9

// The first byte of a step. A call has one step, or one for each exchange of a round; its reply has a stepReply for each.
const (
	opNone       = iota // never sent: no step is scheduled
	opJob               // the choices and the job, followed by a run's first call to the slot
	opRead              // the limit on the bytes of each range, and the indices of the slot's ranges
	opServe             // an exchangeRequest: answer the keys of a lookup
	opExchange          // an exchangeRequest: run the slot's shards
	opEmit              // an exchangeRequest: emit the rows of closing windows
	opPrepare           // the windows to drop
	opSendOutput        // nothing: send other slots the records that they deliver
	opAnswers           // the index of a plan.Call, and then keys and answers up to the end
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

func appendAdvance(b []byte, a batch.Advance) []byte {
	return enc.AppendVarint(enc.AppendString(b, a.Source), a.Time)
}

func readAdvance(in *enc.Reader) batch.Advance {
	return batch.Advance{Source: in.String(), Time: in.Varint()}
}

// appendJob appends what the tasks of a batch depend on. before holds the previous batch's event times.
func appendJob(b []byte, j *compute.Job, before *watermark.Times) []byte {
	b = enc.AppendUvarint(enc.AppendUvarint(b, uint64(j.Txid)), uint64(j.Attempt.Epoch))
	b = enc.AppendUint64(enc.AppendTime(enc.AppendUvarint(b, uint64(j.Attempt.N)), j.Time), j.Seed)
	b = enc.AppendList(b, j.Ranges, func(b []byte, r batch.Range) []byte {
		return enc.AppendVarint(enc.AppendVarint(appendPosition(b, r.Position()), r.Start), before.PartTime(r.Partition))
	})
	b = enc.AppendList(b, j.Active, exchange.AppendPartition)
	b = enc.AppendList(enc.AppendList(b, j.Idle, exchange.AppendPartition), j.Joined, appendPosition)
	b = enc.AppendList(b, j.Drain, appendAdvance)
	b = enc.AppendList(b, j.Advanced, appendAdvance)
	b = enc.AppendList(b, j.HeldWatermarks, func(b []byte, w batch.HeldWatermark) []byte {
		return enc.AppendVarint(enc.AppendVarint(enc.AppendString(b, w.Source), w.Time), w.Steps)
	})
	b = enc.AppendList(b, j.HeldClocks, func(b []byte, c batch.HeldClock) []byte {
		return enc.AppendVarint(enc.AppendString(b, c.Source), c.Time)
	})
	b = enc.AppendVarint(b, j.ReadThrough)
	b = enc.AppendList(b, before.Marks, enc.AppendVarint)
	b = appendCutoffs(b, before.Cutoffs)
	b = enc.AppendBool(enc.AppendBool(b, j.Amending), j.Peeks != nil)
	b = enc.AppendList(b, j.Refusals(), appendRefusal) // tasks need only those of sinks
	b = enc.AppendList(b, j.Skipped, func(b []byte, at txstate.Location) []byte {
		return enc.AppendVarint(exchange.AppendPartition(b, at.Partition), at.Offset)
	})
	b = enc.AppendBool(b, j.Lookups.Complete)
	for _, r := range j.Ranges {
		b = enc.AppendString(b, j.Lookups.Unknown[r.Partition])
	}
	b = appendStrings(b, j.Uncombined)
	b = enc.AppendList(b, j.Deleted, func(b []byte, d txstate.Deletion) []byte {
		return appendStrings(enc.AppendString(b, d.State), d.Keys)
	})
	return enc.AppendList(b, j.Versions, func(b []byte, c *compute.TableVersion) []byte { return enc.AppendUint64(b, c.Table.Digest) })
}

// readJob returns a job without its static tables, and their digests.
func readJob(in *enc.Reader, log hclog.Logger) (_ *compute.Job, before *watermark.Times, tables []uint64) {
	b := &batch.Batch{
		Txid: batch.Txid(in.Uvarint()), Attempt: batch.Attempt{Epoch: batch.Epoch(in.Uvarint()), N: in.Uint32()},
		Time: in.Time(), Seed: in.Uint64(),
	}
	times := map[batch.Partition]int64{}
	b.Ranges = enc.ReadList(in, func(in *enc.Reader) batch.Range {
		end, start := readPosition(in), in.Varint()
		times[end.Partition] = in.Varint()
		return batch.Range{
			Partition: end.Partition, Start: start, End: end.Next, Identity: end.Identity, LeaderEpoch: end.LeaderEpoch,
		}
	})
	before = &watermark.Times{Parts: watermark.Parts{}.With(times)}
	b.Active = enc.ReadList(in, exchange.ReadPartition)
	b.Idle, b.Joined = enc.ReadList(in, exchange.ReadPartition), enc.ReadList(in, readPosition)
	b.Drain = enc.ReadList(in, readAdvance)
	b.Advanced = enc.ReadList(in, readAdvance)
	b.HeldWatermarks = enc.ReadList(in, func(in *enc.Reader) batch.HeldWatermark {
		return batch.HeldWatermark{Source: in.String(), Time: in.Varint(), Steps: in.Varint()}
	})
	b.HeldClocks = enc.ReadList(in, func(in *enc.Reader) batch.HeldClock {
		return batch.HeldClock{Source: in.String(), Time: in.Varint()}
	})
	b.ReadThrough = in.Varint()
	before.Marks = enc.ReadList(in, (*enc.Reader).Varint)
	before.Cutoffs = readCutoffs(in)
	j := &compute.Job{Batch: b, Amending: in.Bool(), Record: &compute.Record{}}
	if in.Bool() {
		j.Peeks = compute.NewPeekLog(log, b.Txid)
	}
	j.Record.Refusals = enc.ReadList(in, readRefusal)
	j.Skipped = enc.ReadList(in, func(in *enc.Reader) txstate.Location {
		return txstate.Location{Partition: exchange.ReadPartition(in), Offset: in.Varint()}
	})
	j.Lookups.Complete = in.Bool()
	for _, r := range b.Ranges {
		j.Lookups.Add(r.Partition, in.String())
	}
	j.Uncombined = readStrings(in)
	j.Deleted = enc.ReadList(in, func(in *enc.Reader) txstate.Deletion {
		return txstate.Deletion{State: in.String(), Keys: readStrings(in)}
	})
	return j, before, enc.ReadList(in, (*enc.Reader).Uint64)
}

func appendCutoffs(b []byte, cutoffs plan.Cutoffs) []byte {
	return enc.AppendList(b, slices.Sorted(maps.Keys(cutoffs)), func(b []byte, name string) []byte {
		return enc.AppendVarint(enc.AppendString(b, name), cutoffs[name])
	})
}

func readCutoffs(in *enc.Reader) plan.Cutoffs {
	cutoffs := plan.Cutoffs{}
	for n := in.Uvarint(); n > 0 && in.Err() == nil; n-- {
		name := in.String()
		cutoffs[name] = in.Varint()
	}
	return cutoffs
}

// exchangeRequest asks a slot for its part of an exchange.
type exchangeRequest struct {
	compute.Bounds
	senders []compute.TaskID // for a lookup: the tasks that have deltas, in order
	emitter int              // the slot that emits the rows of closing windows
}

func (q *exchangeRequest) append(op byte) []byte {
	b := enc.AppendList(appendInt([]byte{op}, q.Number), q.senders, appendTaskID)
	b = enc.AppendList(enc.AppendList(b, q.Closing, enc.AppendBytes), q.ClosingSpans, func(b []byte, s compute.KeySpan) []byte {
		return enc.AppendNullable(enc.AppendNullable(b, s.From), s.To)
	})
	b = enc.AppendList(b, q.Unchanged, enc.AppendBytes)
	b = enc.AppendList(b, q.Unsent, enc.AppendBytes)
	return enc.AppendVarint(enc.AppendVarint(appendInt(b, q.emitter), q.Now), q.Horizon)
}

func readExchangeRequest(in *enc.Reader, p *plan.Plan) (q exchangeRequest) {
	q.Number = readIndex(in, len(p.Exchanges))
	q.senders = enc.ReadList(in, readTaskID)
	q.Closing = readByteLists(in)
	q.ClosingSpans = enc.ReadList(in, func(in *enc.Reader) compute.KeySpan { return compute.KeySpan{From: in.Nullable(), To: in.Nullable()} })
	q.Unchanged = readByteLists(in)
	q.Unsent = readByteLists(in)
	q.emitter = readIndex(in, p.Cluster.Slots)
	q.Now = in.Varint()
	q.Horizon = in.Varint()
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
	kind := batch.Kind(in.Byte())
	texts := readStrings(in)
	partition := exchange.ReadPartition(in)
	offset := in.Varint()
	if in.Done() != nil || len(texts) != 4 {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "exchange",
			fmt.Errorf("another worker has failed with an error that cannot be read: %q", b), "")
	}
	return batch.NewError(kind, batch.Code(texts[0]), texts[1], errors.New(texts[2]), texts[3]).At(partition, offset)
}
