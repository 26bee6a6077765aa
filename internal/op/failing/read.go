package failing

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/state"
)

// Error describes the failing rows of one failure state.
type Error struct {
	Rows int64
	// Where, Cause and Code are those of the first Row.
	Where, Cause string
	Code         pgerror.Code
}

// SQLState implements pgerror.Coded.
func (e *Error) SQLState() pgerror.Code { return e.Code }

func (e *Error) Error() string {
	text := e.Cause
	if e.Where != "" {
		text = e.Where + ": " + text
	}
	if e.Rows > 1 {
		text += "; " + phrase.Count(e.Rows-1, "more row fails", "more rows fail")
	}
	return text
}

// Snapshot is the part of a pebblestate.Snapshot that failure states are read from.
type Snapshot interface {
	Get(ctx context.Context, name string, key []byte) (value []byte, ok bool, err error)
}

// Read returns the failing rows of the named failure state. ok is false if it has none.
func Read(ctx context.Context, snap Snapshot, name string) (_ *Error, ok bool, _ error) {
	val, ok, err := snap.Get(ctx, name, Key)
	if !ok || err != nil {
		return nil, false, err
	}
	failed, err := Decode(name, val)
	return failed, err == nil, err
}

// Decode returns the failing rows that the value of the named failure state describes.
func Decode(name string, val []byte) (*Error, error) {
	r := enc.NewReader(val)
	failed := &Error{Rows: int64(r.Uvarint()), Where: string(r.Bytes()), Cause: string(r.Bytes())}
	if err := r.Err(); err != nil {
		err = phrase.Errorf("%s: %w", phrase.State(name), err)
		return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read", err, remedy.Restore)
	}
	failed.Code = pgerror.Code(r.Rest())
	if failed.Code == "" {
		failed.Code = pgerror.OfStored(failed.Cause)
	}
	return failed, nil
}

// ReadView is Read for the failure state of a view and for those upstream of it. It returns the rows of the first state
// that has any, because the absence of those rows can make later expressions fail too.
func ReadView(ctx context.Context, snap Snapshot, s state.Schema) (_ *Error, ok bool, _ error) {
	for _, name := range WithUpstream(s) {
		if failed, ok, err := Read(ctx, snap, name); ok || err != nil {
			return failed, ok, err
		}
	}
	return nil, false, nil
}
