package calls

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// ErrUnrecorded is wrapped by the error of a replay that needs an answer which the ledger lacks.
var ErrUnrecorded = errors.New("the ledger lacks an answer")

// ErrTooManyKeys says that a batch should be planned again, under the lowered Clients.Limit.
var ErrTooManyKeys = errors.New("the batch has far more keys than the service can answer in time")

func unrecorded(call, why string) error {
	return batch.NewError(batch.Permanent, batch.CodeUnreplayable, opOf(call), fmt.Errorf("%w: %s", ErrUnrecorded, why),
		"use the version of the program that ran the batch, and check that its keys depend only on the records")
}

// opOf names a call in an error.
func opOf(call string) string { return "call " + call }

// Batch holds the answers of one attempt at a batch. All computations of that attempt share it, one after the other.
// A pipeline without calls has a nil Batch.
type Batch struct {
	Txid  batch.Txid
	Space *spill.Space
	// Recorded lists the answers in the batch's ledger entry, if it has one. Store holds them.
	Recorded []txstate.CallDigest
	Store    *pebblestate.DB
	// Clients get the answers that are not recorded. A replay has none.
	Clients Clients
	// Limit is the result of Clients.Limit under which the batch was planned, or 0 if it must keep its ranges.
	Limit int64
	// Records is the number of records that the batch has read. It is set before the first Answer.
	Records int64

	sheets map[string]*Sheet // by call
	sealed bool
}

// Answer returns a sheet that has all the given keys, which may repeat. It asks only for those without an answer. The
// sheet is valid until the next Answer for the same call.
func (b *Batch) Answer(ctx context.Context, call *plan.Call, keys *spill.SortBuffer) (*Sheet, error) {
	sheet, err := b.sheetOf(call)
	if err != nil {
		return nil, err
	}
	canShrink := b.Limit > 0 && !b.sealed && b.sheets[call.Name] == nil
	if canShrink && b.Clients.named(call.Name).sizer.shrinkFor(b.Records, b.Limit, missingKeys(keys, sheet.Read())) {
		return nil, ErrTooManyKeys
	}
	answers := b.Space.NewSortBuffer()
	defer answers.Discard()
	known := sheet.Read()
	asked, err := b.ask(ctx, call, missingKeys(keys, known), answers)
	if err := cmp.Or(b.Space.Err(), known.Err(), err); err != nil {
		return nil, err
	}
	if asked {
		if sheet, err = b.extend(call, sheet, answers); err != nil {
			return nil, err
		}
	}
	if b.sheets == nil {
		b.sheets = map[string]*Sheet{}
	}
	b.sheets[call.Name] = sheet
	return sheet, nil
}

// sheetOf returns the answers that are known so far.
func (b *Batch) sheetOf(call *plan.Call) (*Sheet, error) {
	if sheet := b.sheets[call.Name]; sheet != nil {
		return sheet, nil
	}
	i := slices.IndexFunc(b.Recorded, func(d txstate.CallDigest) bool { return d.Call == call.Name })
	switch {
	case i < 0:
		return new(Sheet), nil
	case b.Recorded[i].Shape != call.Shape:
		return nil, unrecorded(call.Name, "the type of the keys or of the answers has changed since the batch ran")
	}
	return loadSheet(b.Store, b.Txid, b.Recorded[i], b.Space)
}

// missingKeys yields the distinct keys that a sheet lacks, in order.
func missingKeys(keys *spill.SortBuffer, known *Cursor) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var last []byte
		begun := false
		for _, e := range keys.All() {
			if begun && bytes.Equal(e.Key, last) || known.Find(e.Key) {
				continue
			}
			if known.Err() != nil || !yield(bytes.Clone(e.Key)) { // a key must not keep its spilled block in memory
				return
			}
			last = e.Key
			begun = true
		}
	}
}

// ask adds the answers for keys to a buffer, and reports whether there were any keys.
func (b *Batch) ask(ctx context.Context, call *plan.Call, keys iter.Seq[[]byte], to *spill.SortBuffer) (bool, error) {
	if b.Clients != nil && !b.sealed {
		return b.Clients.named(call.Name).askAll(ctx, b.Txid, keys, to)
	}
	for key := range keys {
		if b.sealed {
			return false, batch.NewError(batch.Permanent, batch.CodeNotDeterministic, opOf(call.Name),
				fmt.Errorf("the batch was computed twice, and had the key %s only the second time", value.KeyText(key)),
				"make the key function and the steps before it depend only on their arguments")
		}
		return false, unrecorded(call.Name, "the batch did not ask for the key "+value.KeyText(key))
	}
	return false, nil
}

// extend replaces a sheet by one that also has further answers.
func (b *Batch) extend(call *plan.Call, sheet *Sheet, answers *spill.SortBuffer) (*Sheet, error) {
	c := sheet.Read()
	for c.Next() {
		answers.Add(0, spill.Entry{Key: c.Key, Value: c.Answer})
	}
	if err := c.Err(); err != nil {
		return nil, err
	}
	sheet.segments.Discard()
	return newSheet(call, answers, b.Space)
}

// Seal ends the first computation of the batch. Later ones cannot add answers.
func (b *Batch) Seal() {
	if b == nil {
		return
	}
	b.sealed = true
	for _, c := range b.Clients {
		var keys int64
		if sheet := b.sheets[c.call.Name]; sheet != nil {
			keys = sheet.summary.Keys
		}
		c.sizer.noteBatch(b.Records, keys)
	}
}

// Digests returns txstate.Entry.Calls.
func (b *Batch) Digests() (all []txstate.CallDigest) {
	if b == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(b.sheets)) {
		all = append(all, b.sheets[name].summary)
	}
	return all
}

// writeBytes is about the most bytes of a sheet in one write to the store, and so in one record of a journal.
const writeBytes = 1 << 20

// Input returns what must be written together with the batch's ledger entry, except for the sheets that are stored
// already. It passes the beginning of a large sheet to writeAhead. That has no effect until an entry names the sheet.
func (b *Batch) Input(stored []txstate.CallDigest, writeAhead func(pebblestate.Input) error) ([]pebblestate.Input, error) {
	var rest []pebblestate.Input
	for _, d := range b.Digests() {
		if slices.Contains(stored, d) {
			continue
		}
		sheet := b.sheets[d.Call]
		in := pebblestate.Input{Batch: b.Txid, Log: sheet.log()}
		size := 0
		for i := range sheet.segments.Len() {
			if size >= writeBytes {
				if err := writeAhead(in); err != nil {
					return nil, err
				}
				in.Segments = nil
				size = 0
			}
			segment, err := sheet.segments.Block(i)
			if err != nil {
				return nil, err
			}
			in.Segments = append(in.Segments, pebblestate.InputSegment{Number: uint64(i), Data: segment})
			size += len(segment)
		}
		rest = append(rest, in)
	}
	return rest, nil
}
