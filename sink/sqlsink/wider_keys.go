package sqlsink

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// widenedKeys names the columns of the key that the last migration has changed from integers to decimals.
func (s *Sink) widenedKeys() (names []string) {
	for _, name := range s.former.Key {
		if s.former.Types[name].Kind == "int" && s.form.Types[name].Kind == "decimal" {
			names = append(names, name)
		}
	}
	return names
}

// checkWidened fails if the table would keep the integers in such columns next to the equal decimals. Decimals are written
// as text, and SQLite does not convert the values of a column without a type.
func (s *Sink) checkWidened(ctx context.Context, tx *transaction, names []string) error {
	if _, ok := s.dialect.(sqlite); !ok {
		return nil
	}
	for _, name := range names {
		if affinityOf(columnNamed(s.shape.columns, name).Type) != none {
			continue
		}
		table, column := sqldb.Quote(s.cfg.Table), sqldb.QuoteColumn(name)
		query := "SELECT EXISTS (SELECT 1 FROM " + table + " WHERE typeof(" + column + ") = 'integer')"
		var hasIntegers bool
		if err := tx.QueryRowContext(ctx, query).Scan(&hasIntegers); err != nil {
			return err
		}
		if hasIntegers {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "write",
				fmt.Errorf("column %s of table %s has no type, so its integers would not match the new numeric keys", name, s.cfg.Table),
				"run `UPDATE "+table+" SET "+column+" = CAST("+column+" AS TEXT)`")
		}
	}
	return nil
}
