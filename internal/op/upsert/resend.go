package upsert

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// resendMark begins a value of Resend. No other value does, because no encoder writes a length that way. The row that was
// emitted last follows, with its length, and then the key's ordinary value. Either can be empty.
const resendMark = "\x81\x00"

// Resend returns the value for a key whose rows a migration replaces. was and is are its values before and after that,
// or nil. In the next batch, the operator emits the key's current row or, if it has none, retracts the one that it has
// emitted last. convert gives that row the new columns.
func Resend(was, is []byte, convert func(row []byte) ([]byte, error)) (_ []byte, err error) {
	written, err := Written(was)
	if len(written) > 0 {
		written, err = convert(written)
	}
	return append(appendResend(nil, written), is...), err
}

// appendResend appends what precedes the key's ordinary value in a value of Resend.
func appendResend(dst, written []byte) []byte {
	return enc.AppendBytes(append(dst, resendMark...), written)
}

// Unchanged returns the row that a key has both before and after a batch, given its values, unless the batch has emitted
// it. Otherwise the result is empty.
func Unchanged(before, after []byte) ([]byte, error) {
	_, _, wasPending := splitResend(before)
	_, _, isPending := splitResend(after)
	was, err := Written(before)
	if err != nil || wasPending && !isPending {
		return nil, err
	}
	is, err := Written(after)
	if err != nil || !bytes.Equal(was, is) {
		return nil, err
	}
	return is, nil
}

// Written returns the row that the operator has emitted last for a key with the given value. It is empty if there is none.
func Written(val []byte) ([]byte, error) {
	if written, _, pending := splitResend(val); pending {
		return written, nil
	}
	var x index.Index // the current row is part of the value
	o := Operator{identified: opstate.Map{Order: greatestFirst{}, Counted: true}}
	if err := cmp.Or(o.open(&x, val), x.Err()); err != nil {
		return nil, err
	}
	row, _ := o.current()
	return row, nil
}

// Identity returns the identity of the current row in a value, as AppendIdentified got it. It is empty if there is none.
func Identity(val []byte) ([]byte, error) {
	_, val, _ = splitResend(val)
	var x index.Index
	o := Operator{identified: opstate.Map{Order: greatestFirst{}, Counted: true}}
	if err := cmp.Or(o.open(&x, val), x.Err()); err != nil {
		return nil, err
	}
	if e, ok := o.identified.Front(); ok {
		return enc.NewReader(e.Key).Bytes(), nil
	}
	return nil, nil
}

// Settled is Written, but returns no row for a value of Resend.
func Settled(val []byte) ([]byte, error) {
	if _, _, pending := splitResend(val); pending {
		return nil, nil
	}
	return Written(val)
}

// Resent returns the change that a batch without input emits for a value of Resend. Its row is empty if there is none.
func Resent(val []byte) (plan.Change, error) {
	written, rest, _ := splitResend(val)
	current, err := Written(rest)
	if len(current) > 0 {
		return plan.Change{Row: current, Weight: 1}, err
	}
	return plan.Change{Row: written, Weight: -1}, err
}

// splitResend returns the parts of a value of Resend. It returns any other value as rest.
func splitResend(val []byte) (written, rest []byte, ok bool) {
	if val, ok = bytes.CutPrefix(val, []byte(resendMark)); !ok {
		return nil, val, false
	}
	r := enc.NewReader(val)
	return r.Bytes(), r.Rest(), true
}

// Wake implements plan.Operator.
func (*Operator) Wake(val []byte) int64 {
	if _, _, resends := splitResend(val); resends {
		return plan.WakeAtOnce
	}
	return plan.NoWake
}
