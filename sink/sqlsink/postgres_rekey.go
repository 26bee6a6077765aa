package sqlsink

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// A migration can change how the times in a key are converted. Its first output has all rows of the sink, and deletes
// those of their former keys that are no longer in use. The other rows are updated, and keep the application's data.

// newKeysTable is a temporary table with the keys that such an output writes.
const newKeysTable = "tridentd_new_keys"

// Rekey implements sinkport.Rekeyer.
func (s abilities) Rekey(former sinkport.Form, migration batch.Txid) {
	s.former, s.rekeyedAt = former, migration
}

// beginRekey reports whether the next output must delete former keys. If so, it clears the log of their spellings. It
// also clears the log if integers in the key have become decimals, because records then spell the same keys
// differently.
func (s *Sink) beginRekey(ctx context.Context, tx *transaction) (rekeys bool, _ error) {
	if s.progress.Txid >= s.rekeyedAt {
		return false, nil
	}
	if s.cfg.URL != "" {
		former, err := timeCasts(s.former, s.shape.columns)
		if err != nil {
			return false, err
		}
		inKey := func(c timeCast) bool { return slices.Contains(s.shape.key, c.column) }
		rekeys = slices.ContainsFunc(slices.Concat(former, s.shape.times), inKey)
	}
	widened := s.widenedKeys()
	if !rekeys && len(widened) == 0 {
		return false, nil
	}
	if err := s.checkWidened(ctx, tx, widened); err != nil {
		return false, err
	}
	return rekeys, s.keys.clearForRekey(ctx, tx)
}

// rekeyAlone deletes the former keys, if any, of a sink that has its own transaction.
func (s *Sink) rekeyAlone(ctx context.Context, tx *transaction, out *sink.Output) error {
	if rekeys, err := s.beginRekey(ctx, tx); err != nil || !rekeys {
		return err
	}
	return (&member{Sink: s, output: out}).deleteFormerKeys(ctx, tx, nil)
}

// deleteFormerKeys deletes the row that each record had before, unless m or one of its peers now writes that key. The
// server compares the keys, after it has cast them to the types of the columns.
func (m *member) deleteFormerKeys(ctx context.Context, tx *transaction, peers []*member) error {
	create, drop := m.dialect.Keys(&m.cfg, newKeysTable)
	for _, statement := range create {
		if err := tx.exec(ctx, statement); err != nil {
			return err
		}
	}
	for _, writer := range append(peers, m) {
		key := list(writer.cfg.Key, sqldb.QuoteColumn)
		insert := "INSERT INTO " + newKeysTable + " (" + key + ") SELECT " + key + " FROM " + writer.recordsAsRows()
		if err := writer.writtenKeys(func(keys string) error { return tx.exec(ctx, insert, keys) }); err != nil {
			return err
		}
	}

	former, err := timeCasts(m.former, m.shape.columns)
	if err != nil {
		return err
	}
	current := m.shape.times
	m.shape.times = former
	defer func() { m.shape.times = current }()
	sameKey := same(&m.cfg, m.shape.columns)
	table := Quote(m.cfg.Table) + " t"
	unused := m.recordsAsRows() + " WHERE " + sameKey + " AND NOT EXISTS (SELECT FROM " + newKeysTable + " t WHERE " + sameKey + ")"
	remove := func(keys string) error {
		if err := tx.exec(ctx, "DELETE FROM "+table+" USING "+unused, keys); err != nil {
			return err
		}
		ctx, cancel := m.limit(ctx)
		defer cancel()
		return m.checkDeleted(ctx, tx, table+", "+unused, keys)
	}
	all := func(*sink.Record) bool { return true }
	if err := m.keyChunks(all, remove); err != nil {
		return err
	}
	if err := m.checkNoneHidden(ctx, tx, "rows with the keys from before the migration"); err != nil {
		return err
	}
	return tx.exec(ctx, drop)
}

// recordsAsRows returns a subquery r with the records in the JSON array $1.
func (s *Sink) recordsAsRows() string {
	return postgresRows(&s.cfg, s.shape.columns, postgresRecords(&s.cfg, s.shape.columns))
}
