package execute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// scaledText is a column of a scan that has the numbers of a view as text, with their stored scales.
type scaledText struct {
	position int // of the numbers, among query.Columns
	column   *vec.Column
}

// addScaledText returns the column for a sqlquery.TextName, and nil for any other name.
func (s *scan) addScaledText(t *Table, name string) *vec.Column {
	for _, c := range t.columns {
		if c.KeepsScale && sqlquery.TextName(c, t.columns) == name {
			position := slices.IndexFunc(query.Columns(t.stored.Schema), func(o state.Column) bool { return o.Name == c.Name })
			text := scaledText{position, newColumn(sqlfunc.Text.Column())}
			s.texts = append(s.texts, text)
			return text.column
		}
	}
	return nil
}

// fillScaledTexts fills s.texts from the rows of a block, which must not have been decoded yet.
func (s *scan) fillScaledTexts() (err error) {
	if len(s.texts) == 0 {
		return nil
	}
	for _, t := range s.texts {
		t.column.Reset(t.column.Type, s.n)
	}
	for i := range s.n {
		if s.decoded, err = query.DecodeScaled(s.decoded[:0], s.table.Schema, s.keys[i], s.values[i]); err != nil {
			return err
		}
		for _, t := range s.texts {
			if v := s.decoded[t.position]; v.IsNull() {
				t.column.SetNull(i)
			} else {
				t.column.Str[i] = value.AppendText(nil, v) // it is still a number if the view is outdated
			}
		}
	}
	return nil
}
