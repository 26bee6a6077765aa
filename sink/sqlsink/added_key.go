package sqlsink

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// addedKey is the column that a sink in SQL adds if its query has no key. It is unique only among the rows of one sink.
const addedKey = "tridentd_key"

func (c *Config) hasAddedKey() bool { return slices.Equal(c.Key, []string{addedKey}) }

// checkOwnTable fails if the sink's key is addedKey and another sink has already claimed the same table with that key.
func (s *Sink) checkOwnTable(relation string) error {
	if !s.cfg.hasAddedKey() {
		return nil
	}
	for _, other := range slices.Concat(s.earlier, s.later) {
		if other.shape.relation == relation && s.hasDatabaseOf(other) && slices.Equal(other.cfg.Key, s.cfg.Key) {
			return configError("combine their queries in one sink with UNION ALL, or give each its own table",
				"sinks %s and %s write table %s with the key %s, so they would overwrite each other's rows",
				other.cfg.Sink, s.cfg.Sink, s.cfg.Table, addedKey)
		}
	}
	return nil
}

// reservation returns the name of the row in the progress table that records which pipeline writes the sink's table
// with addedKey. It omits the sink's name, so that a sink can be renamed.
func (s *Sink) reservation() string {
	table := s.cfg.bareTable()
	if !s.isPostgres() {
		table = strings.ToLower(table)
	}
	return "key:" + table
}

// needsReservation reports whether the sink has yet to reserve its table. It fails if another pipeline has done so.
func (s *Sink) needsReservation(ctx context.Context, q Queryer) (bool, error) {
	if !s.cfg.hasAddedKey() || s.cfg.noFile() {
		return s.cfg.hasAddedKey(), nil
	}
	progress := s.cfg.progressName()
	if exists, err := s.db.TableExists(ctx, q, progress); err != nil || !exists {
		return true, err
	}
	owners, err := sqldb.Texts(q.QueryContext(ctx, "SELECT pipeline FROM "+progress+" WHERE sink = "+s.db.Param(1), s.reservation()))
	if err != nil || len(owners) == 0 {
		return true, err
	}
	if owners[0] == s.cfg.Pipeline {
		return false, nil
	}
	remedy := fmt.Sprintf("give this sink its own table or, if pipeline %s will never write this one again, empty it "+
		"and run: DELETE FROM %s WHERE sink = %s", owners[0], progress, sqldb.Literal(s.reservation()))
	return false, configError(remedy,
		"pipeline %s already writes table %s with the key %s, so the two would overwrite each other's rows",
		owners[0], s.cfg.Table, addedKey)
}

// reserveTable keeps other pipelines from writing the table with the added key.
func (s *Sink) reserveTable(ctx context.Context, tx *transaction) error {
	progress := s.cfg.progressName()
	if err := s.dialect.Lock(ctx, tx, s.reservation(), s.cfg.Timeout*2/3); err != nil {
		return err
	}
	if needed, err := s.needsReservation(ctx, tx); err != nil || !needed {
		return err
	}
	n := s.db.Param
	return tx.exec(ctx, "INSERT INTO "+progress+" (pipeline, sink, txid, epoch, chain) VALUES ("+
		n(1)+", "+n(2)+", 0, 0, "+n(3)+")", s.cfg.Pipeline, s.reservation(), hex(0))
}
