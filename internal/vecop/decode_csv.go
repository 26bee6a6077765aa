package vecop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/csvscan"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/names"
	"github.com/tridentd/tridentd/internal/vec"
)

// csvDecoder decodes the needed columns of CSV records.
type csvDecoder struct {
	fields  []dataflow.Target
	nulls   []string
	at      []int // the column of each field in the header line
	columns int
	texts   [][]byte
	scratch []byte
}

func (d *csvDecoder) Header(columns []string) error {
	if columns == nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode", errors.New("the source has no columns"), "read csv from files with a header line")
	}
	d.columns, d.at = len(columns), d.at[:0]
	for _, f := range d.fields {
		i := slices.Index(columns, f.Name)
		if i < 0 {
			remedy := "add the column to the file, or don't use it"
			if near, ok := names.Nearest(f.Name, columns); ok {
				remedy = "write " + near + " if that is meant"
			}
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode",
				fmt.Errorf("the header line has no column %s: %s", f.Name, strings.Join(columns, ",")), remedy)
		}
		if slices.Contains(columns[i+1:], f.Name) {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode",
				fmt.Errorf("the header line has the column %s twice", f.Name), "name each column once")
		}
		d.at = append(d.at, i)
	}
	return nil
}

func (d *csvDecoder) Decode(r *batch.Record, i int) error {
	if r.Value == nil {
		return ErrNull
	}
	var err error
	if d.texts, d.scratch, err = csvscan.Split(r.Value, d.texts[:0], d.scratch); err != nil {
		return err
	}
	if err := csvscan.Count(d.texts, d.columns); err != nil {
		return err
	}
	for k := range d.fields {
		t := d.texts[d.at[k]]
		f := &d.fields[k]
		if d.isNull(t) {
			f.Column.SetNull(i)
			continue
		}
		if err := SetText(f.Column, i, t); err != nil {
			return fmt.Errorf("field %s: %w", f.Name, err)
		}
	}
	return nil
}

// Reset frees the unquoted texts that the previous block's columns refer to.
func (d *csvDecoder) Reset() { d.scratch = d.scratch[:0] }

func (d *csvDecoder) isNull(text []byte) bool {
	return len(d.nulls) > 0 && slices.Contains(d.nulls, vec.Text(text))
}
