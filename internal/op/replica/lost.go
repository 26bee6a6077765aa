package replica

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
)

// lossTag begins the list of lost columns in the row of the load state. A suspension begins with the length of its cause,
// which is never empty.
const lossTag = 0

// Loss is a column whose stored values are not the database's.
type Loss struct{ Column, Cause string }

// lossRecord implements receiver.Table.LossRecord.
func lossRecord(causes map[string]string) []byte {
	body := enc.AppendList([]byte{lossTag}, slices.Sorted(maps.Keys(causes)), func(dst []byte, column string) []byte {
		return enc.AppendString(enc.AppendString(dst, column), causes[column])
	})
	return (&rowchange.Change{Op: rowchange.Resume, Body: body}).Append(nil)
}

// Lost returns the columns that the stored table of a source has lost. It returns none while the table is suspended.
func Lost(ctx context.Context, get Getter, source *plan.Received) ([]Loss, error) {
	row, loaded, err := get(ctx, plan.RoleLoad.Of(source.State), []byte{})
	if err != nil || !loaded {
		return nil, err
	}
	r := enc.NewReader(row)
	enc.ReadList(r, (*enc.Reader).Bytes) // the columns
	return readLosses(r)
}

// readLosses reads what follows the columns in the row of the load state.
func readLosses(r *enc.Reader) ([]Loss, error) {
	body := r.Rest()
	if len(body) == 0 || body[0] != lossTag {
		return nil, r.Err()
	}
	r = enc.NewReader(body[1:])
	all := enc.ReadList(r, func(r *enc.Reader) Loss { return Loss{Column: r.String(), Cause: r.String()} })
	return all, r.Done()
}
