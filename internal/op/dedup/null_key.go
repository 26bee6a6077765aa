package dedup

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// The rows whose whole key is null are no duplicates of each other. With Last, each of them is a result that no other
// replaces, so it gets a serial number as its identity. The operator emits that number in front of the row.

// passAll is Key for the key that is all null.
func (o *Operator) passAll(c *plan.KeyContext, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if o.Last {
		return o.numberAll(c, old, deltas)
	}
	clearTails(c.Index, old) // null may have equalled null before an edit
	for _, b := range deltas {
		d, err := readDelta(b)
		if err != nil {
			return nil, false, err
		}
		if err := c.Emit(d.row); err != nil {
			return nil, false, err
		}
	}
	return nil, false, nil
}

// numberAll is passAll with Last. It always keeps the value, so that no serial number is used twice.
func (o *Operator) numberAll(c *plan.KeyContext, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var expiring opstate.Map
	serial, err := openExpiring(c, &expiring, old)
	if err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for e, ok := expiring.Front(); ok && opstate.TimeOf(e.Key) <= c.Now; e, ok = expiring.Front() {
		if err := o.emitNumbered(c, binary.BigEndian.Uint64(e.Key[opstate.TimeSize:]), nil); err != nil {
			return nil, false, err
		}
		expiring.Delete(e.Key)
	}
	for _, b := range deltas {
		d, err := readDelta(b)
		if err != nil {
			return nil, false, err
		}
		serial++
		if o.Clock == plan.ClockBatch || d.at < c.Now {
			d.at = c.Now
		}
		if o.TTL > 0 {
			expiring.Set(expiryKey(opstate.Plus(d.at, o.TTL), serial), nil)
		}
		if err := o.emitNumbered(c, serial, d.row); err != nil {
			return nil, false, err
		}
	}
	wake := int64(plan.NoWake)
	if e, ok := expiring.Front(); ok {
		wake = opstate.WakeAt(opstate.TimeOf(e.Key))
	}
	o.val = enc.AppendUint64(append(o.val[:0], nullForm), uint64(wake))
	o.val = expiring.Save(enc.AppendUvarint(o.val, serial))
	return o.val, true, nil
}

// openExpiring loads a value into the map of the rows that expire, and returns its latest serial number.
func openExpiring(c *plan.KeyContext, expiring *opstate.Map, val []byte) (serial uint64, _ error) {
	if hasHeader(val) && val[0] == nullForm {
		r := enc.NewReader(val[headerSize:])
		serial = r.Uvarint()
		expiring.Open(c.Index, 0, r.Rest())
		return serial, r.Err()
	}
	expiring.Open(c.Index, 0, nil)
	if at := wakeOf(val); at != plan.NoWake { // a value like that of any other key has one row, without a number
		expiring.Set(expiryKey(at, 0), nil)
	}
	return 0, nil
}

func expiryKey(at int64, serial uint64) []byte {
	return enc.AppendUint64(opstate.AppendTime(nil, at), serial)
}

func (o *Operator) emitNumbered(c *plan.KeyContext, serial uint64, row []byte) error {
	o.val = append(enc.AppendUvarint(o.val[:0], serial), row...)
	return c.Emit(o.val)
}

// ReadLast decodes what an Operator with Last emits for a key. It returns the identity of the result, and its row, which
// is nil if it has expired.
func ReadLast(nulls plan.NullKeys, key, emitted []byte) (identity, row []byte) {
	if !nulls.Passes(key) {
		return key, emitted
	}
	serial, n := binary.Uvarint(emitted)
	identity = key
	if serial > 0 {
		identity = value.AppendKeyInt(slices.Clip(key), int64(serial))
	}
	if n < len(emitted) {
		row = emitted[n:]
	}
	return identity, row
}
