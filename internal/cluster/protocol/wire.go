package protocol

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// The first byte of an encoded message. The encoding is never stored, and all workers of a cluster use the same.
const (
	tagDecision = iota + 1
	tagReport
	tagCall
	tagFrame
	tagReply
	tagPiece
	tagAck
	tagFailure
)

// Encode appends an envelope, without its address, to dst. A body must be in memory, as it is after a [Courier].
func Encode(dst []byte, e Envelope) []byte {
	return appendMessage(enc.AppendUvarint(dst, uint64(e.Epoch)), e.Message)
}

func appendMessage(w writer, message Message) []byte {
	switch m := message.(type) {
	case Decision:
		w.put(tagDecision, uint64(m.Master), m.Seq, m.Generation, uint64(m.Owner), m.Begun, uint64(len(m.Live)))
		w.put(m.Live...)
		w.ref(m.Committed)
		w.put(uint64(m.Delivered))
		return enc.AppendBool(enc.AppendBool(enc.AppendBool(w, m.Seeded), m.Probe), m.Finished)
	case Report:
		w.put(tagReport, uint64(m.Slot), uint64(m.Epoch), m.Seq, m.Generation, uint64(m.Master), uint64(m.Applied),
			uint64(m.Progress.Done), uint64(m.Progress.Total))
		return enc.AppendString(enc.AppendString(enc.AppendBool(w, m.Restored), m.Worker), m.Receipts)
	case Call:
		w.put(tagCall, uint64(m.Run.Master), m.Run.Seq, uint64(m.Step), uint64(m.Kind))
		w.ref(m.Ref)
		w.ref(m.Previous)
		w.put(uint64(len(m.Owners)))
		for _, epoch := range m.Owners {
			w.put(uint64(epoch))
		}
		w.put(uint64(len(m.Needs)))
		for _, id := range m.Needs {
			w.put(uint64(id.Step), uint64(id.From))
		}
		return enc.AppendBytes(w, m.Body)
	case Frame:
		w.put(tagFrame, uint64(m.Run.Master), m.Run.Seq, uint64(m.Step), uint64(m.From))
		return appendBody(w, m.Body)
	case Reply:
		w.put(tagReply, uint64(m.Run.Master), m.Run.Seq, uint64(m.Step), uint64(m.Slot), uint64(len(m.Sent)))
		for _, to := range m.Sent {
			w.put(uint64(to))
		}
		return appendBody(enc.AppendBool(w, m.Failed), m.Body)
	case Piece:
		w.put(tagPiece, uint64(m.Sender), uint64(m.Index))
		return appendMessage(enc.AppendBool(w, m.Last), m.Parcel)
	case Ack:
		w.put(tagAck, uint64(m.Run.Master), m.Run.Seq, uint64(m.Step), uint64(m.By-ToMaster), uint64(m.Pieces))
		return w
	case Failure:
		w.put(tagFailure, uint64(m.Run.Master), m.Run.Seq, uint64(m.Slot))
		return enc.AppendBytes(w, m.Cause)
	}
	panic("protocol: an envelope without a message")
}

func appendBody(dst []byte, body *spill.Blocks) []byte {
	invariant.Check(!body.Spilled(), "a message with a body on disk is encoded")
	dst = slices.Grow(dst, int(body.Size())+(1+body.Len())*binary.MaxVarintLen32)
	dst = enc.AppendUvarint(dst, uint64(body.Len()))
	for block := range body.All() { //nolint:errcheck // the blocks are in memory
		dst = enc.AppendBytes(dst, block)
	}
	return dst
}

type writer []byte

func (w *writer) put(values ...uint64) {
	for _, v := range values {
		*w = enc.AppendUvarint(*w, v)
	}
}

func (w *writer) ref(r Ref) { w.put(uint64(r.Txid), uint64(r.Attempt.Epoch), uint64(r.Attempt.N)) }

// Decode reads an envelope for an address of a cluster with the given number of slots. Bodies refer to b.
func Decode(b []byte, to, slots int) (Envelope, error) {
	r := &reader{Reader: enc.NewReader(b), slots: slots}
	e := Envelope{To: to, Epoch: r.epoch()}
	switch tag := r.Uvarint(); tag {
	case tagDecision:
		m := Decision{Master: r.epoch(), Seq: r.Uvarint()}
		m.Generation = r.Uvarint()
		m.Owner = r.epoch()
		m.Begun = r.Uvarint()
		for range r.Count(1) {
			m.Live = append(m.Live, r.Uvarint())
		}
		m.Committed, m.Delivered = r.ref(), batch.Txid(r.Uvarint())
		m.Seeded = r.Bool()
		m.Probe = r.Bool()
		m.Finished = r.Bool()
		e.Message = m
	case tagReport:
		e.Message = Report{
			Slot: r.slot(), Epoch: r.epoch(), Seq: r.Uvarint(), Generation: r.Uvarint(), Master: r.epoch(),
			Applied: batch.Txid(r.Uvarint()), Progress: Progress{int64(r.Uvarint()), int64(r.Uvarint())},
			Restored: r.Bool(), Worker: r.String(), Receipts: r.String(),
		}
	case tagCall:
		m := Call{Run: r.run(), Step: r.Uint32(), Kind: Kind(r.Uvarint()), Ref: r.ref(), Previous: r.ref()}
		for range r.Count(1) {
			m.Owners = append(m.Owners, r.epoch())
		}
		for range r.Count(2) {
			m.Needs = append(m.Needs, FrameID{r.Uint32(), r.slot()})
		}
		m.Body, r.invalid = r.Bytes(), r.invalid || len(m.Owners) != slots || m.Kind > Offer
		e.Message = m
	case tagPiece:
		e.Message = Piece{Sender: r.epoch(), Index: int(r.Uint32()), Last: r.Bool(), Parcel: r.parcel(r.Uvarint())}
	case tagAck:
		e.Message = Ack{Run: r.run(), Step: r.Uint32(), By: r.below(slots-ToMaster) + ToMaster, Pieces: int(r.Uint32())}
	case tagFailure:
		e.Message = Failure{r.run(), r.slot(), r.Bytes()}
	default:
		e.Message = r.parcel(tag)
	}
	if r.invalid {
		return e, fmt.Errorf("%w: not a message for a cluster of %d slots", enc.ErrMalformed, slots)
	}
	return e, r.Done()
}

type reader struct {
	*enc.Reader
	slots   int
	invalid bool
}

func (r *reader) epoch() batch.Epoch { return batch.Epoch(r.Uvarint()) }
func (r *reader) run() Run           { return Run{r.epoch(), r.Uvarint()} }

func (r *reader) ref() Ref {
	return Ref{batch.Txid(r.Uvarint()), batch.Attempt{Epoch: r.epoch(), N: r.Uint32()}}
}

func (r *reader) slot() int { return r.below(r.slots) }

func (r *reader) below(limit int) int {
	n := r.Uvarint()
	r.invalid = r.invalid || n >= uint64(limit)
	return int(n)
}

func (r *reader) parcel(tag uint64) Parcel {
	switch tag {
	case tagFrame:
		return Frame{r.run(), FrameID{r.Uint32(), r.slot()}, r.body()}
	case tagReply:
		m := Reply{Run: r.run(), Step: r.Uint32(), Slot: r.slot()}
		for range r.Count(1) {
			m.Sent = append(m.Sent, r.slot())
		}
		m.Failed, m.Body = r.Bool(), r.body()
		return m
	}
	r.invalid = true
	return nil
}

func (r *reader) body() *spill.Blocks {
	blocks := make([][]byte, r.Count(1))
	for i := range blocks {
		blocks[i] = slices.Clip(r.Bytes())
	}
	return spill.BlocksOf(blocks...)
}
