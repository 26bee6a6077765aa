// Package view keeps the current rows of a stream in a state that readers can list without knowing the operator.
//
// # Stored layout
//
// The output state has the kind "rows". If all columns belong to its key, a row can occur several times. The key of the
// second and each further copy is then followed by the copy's number, which readers ignore, and the operator's own
// state has the number of copies as a uvarint. It has nothing for a row that occurs once.
//
// If the scales of some numbers vary by row, a further column follows the last one, and the schema does not list it. It
// is in the key if rows can occur several times, and otherwise in the value. It holds bytes: for each such number, the
// position of its column and its scale, as uvarints.
//
// An index is a state of its own with a row for each row of the view. All of them are in one shard, so that a reader
// finds a range with one seek. The key has IndexPrefix, the value of each indexed column (see AppendIndexValue) and the
// key of the view's row. The value has the length of that key as a uvarint, and the value of the view's row.
package view

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// CopiesSchema returns the schema of the operator's own state.
func CopiesSchema(rows state.Schema) state.Schema {
	return state.Schema{Name: plan.RoleCopies.Of(rows.Name), Kind: "opaque", Key: rows.Key}
}

// Install makes e the exchange of a view. Its key is that of rows, and the row of a change has the other columns. shown
// is the schema that readers see, which lacks the scales. retention is rel.Exchange.Forgets, which it only reports.
func Install(e *plan.Exchange, rows, shown state.Schema, retention time.Duration) {
	e.Kind = &plan.Process{
		State: &plan.State{Schema: CopiesSchema(rows)}, Output: &plan.State{Schema: shown},
		Changes: plan.Consolidated, IndexOnly: len(rows.Values) > 0,
		NewOperator: func() plan.Operator { return &operator{rows: rows, retention: retention} },
	}
}

type operator struct {
	plan.HoldsNothing
	opstate.NoTimers
	rows      state.Schema
	retention time.Duration
	indexes   []*indexFeed
	buf       []byte
}

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if len(o.rows.Values) > 0 {
		return nil, false, o.replace(c, key)
	}
	var added int64
	for change := range c.Changes.All() {
		added += change.Count()
	}
	if added == 0 {
		return old, old != nil, nil
	}
	had, err := copies(c, key, old)
	has := had + added
	if err == nil && has < 0 {
		err = index.ErrNotInserted
	}
	if err != nil {
		return nil, false, err
	}
	for n := min(had, has) + 1; n <= max(had, has); n++ {
		o.buf = append(o.buf[:0], key...)
		if n > 1 {
			o.buf = value.AppendKeyInt(o.buf, n)
		}
		if has > had {
			err = o.write(c, o.buf, nil, []byte{})
		} else {
			err = o.write(c, o.buf, []byte{}, nil)
		}
		if err != nil {
			return nil, false, err
		}
	}
	o.buf = binary.AppendUvarint(o.buf[:0], uint64(has))
	return o.buf, has > 1, nil
}

// write changes a row of the view and of its indexes. A nil value means that the row does not exist.
func (o *operator) write(c *plan.KeyContext, key, old, row []byte) error {
	if row == nil {
		c.Output.Delete(key)
	} else {
		c.Output.Put(key, row)
	}
	for _, x := range o.indexes {
		if err := x.update(c, key, old, row); err != nil {
			return fmt.Errorf("view %s, key %s: %w", o.rows.Name, value.KeyText(key), err)
		}
	}
	return nil
}

// copies returns how often the state has a row, given the operator's own value for it.
func copies(c *plan.KeyContext, key, own []byte) (int64, error) {
	if n, size := binary.Uvarint(own); size > 0 {
		return int64(n), nil
	}
	if _, exists, err := c.Output.Get(key); err != nil || !exists {
		return 0, err
	}
	return 1, nil
}

// replace applies the changes of a key that has at most one row.
func (o *operator) replace(c *plan.KeyContext, key []byte) error {
	var inserted, retracted int64
	for change := range c.Changes.All() {
		if change.Retracts() {
			retracted -= change.Count()
		} else {
			o.buf = append(o.buf[:0], change.Row...)
			inserted += change.Count()
		}
	}
	if inserted == 1 && retracted == 0 {
		had, err := copies(c, key, nil)
		if err != nil {
			return err
		}
		inserted += had
	}
	switch {
	case inserted > 1:
		return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "view "+o.rows.Name,
			fmt.Errorf("key %s: %w", value.KeyText(key), errSameKey),
			phrase.Of("declare the columns of each primary key with the types that its source has, then %s",
				cmdline.Migrate.With(cmdline.Rebuild.Set(o.rows.Name)).Run()))
	case retracted > 1:
		return index.ErrNotInserted
	case inserted+retracted == 0:
		return nil
	}
	var old, row []byte
	if inserted == 1 {
		row = o.buf
	}
	if retracted == 1 && len(o.indexes) > 0 {
		stored, exists, err := c.Output.Get(key)
		if !exists {
			return cmp.Or(err, error(index.ErrNotInserted))
		}
		old = stored
	}
	return o.write(c, key, old, row)
}

var errSameKey = errors.New("two rows have this key, because the declared type of a primary key makes different values equal")

// KeyOfOutput implements plan.Rekeying.
func (o *operator) KeyOfOutput(key []byte) []byte {
	rest := key
	for range o.rows.Key {
		var err error
		if _, rest, err = value.DecodeKey(rest); err != nil {
			return key
		}
	}
	return key[:len(key)-len(rest)]
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *operator) DescribeRetention() (waiting, output string) {
	output = "the rows of the query"
	if o.retention > 0 {
		output = plan.AfterClosing(o.retention)
	}
	return "as long as a row occurs more than once", output
}

// Grows implements plan.Growing.
func (o *operator) Grows(keyed bool) string {
	if !keyed || o.retention > 0 {
		return ""
	}
	return "grows with the rows of the query"
}
