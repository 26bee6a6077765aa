package sqlsink

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// PostgreSQL does not say which row of a statement has violated a foreign key, and halving the statement separates rows
// that need each other. This file looks the references up instead. Its result is only a hint: the database still
// decides about each row.

// outgoingKey is a foreign key of the sink's table that is checked after each statement.
type outgoingKey struct {
	Parent   string // the referenced table, quoted
	ToItself bool
	From, To []string // the columns of both sides
}

// rowReference is what one row has of an outgoingKey.
type rowReference struct {
	Position int
	Offers   string // the values to which other rows can refer; empty unless the key is to the table itself
	Needs    string // the values to which it refers; empty if it needs no row, or the database has that row
}

// dangling returns the rows that refer to a row which is neither stored nor among them, directly or through others.
func (s *search) dangling(ctx context.Context, rows []*row) ([]*row, error) {
	keys, err := s.outgoingKeys(ctx)
	if err != nil {
		return nil, err
	}
	var found []*row
	dependents := map[*row][]*row{}
	for _, key := range keys {
		references, err := s.references(ctx, key, rows)
		if err != nil {
			return nil, err
		}
		offered := map[string]*row{}
		for _, r := range references {
			offered[r.Offers] = rows[r.Position]
		}
		for _, r := range references {
			switch parent := offered[r.Needs]; {
			case r.Needs == "":
			case parent == nil:
				found = append(found, rows[r.Position])
			default:
				dependents[parent] = append(dependents[parent], rows[r.Position])
			}
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, dependents[found[i]]...)
		delete(dependents, found[i])
	}
	return found, nil
}

func (s *search) outgoingKeys(ctx context.Context) ([]outgoingKey, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	names := func(table, numbers string) string {
		return "ARRAY(SELECT attname FROM unnest(" + numbers + ") WITH ORDINALITY AS k (number, place) " +
			"JOIN pg_attribute ON attrelid = " + table + " AND attnum = number ORDER BY place)"
	}
	return decodeRows[outgoingKey](sqldb.Texts(s.tx.QueryContext(ctx, `SELECT json_build_object(
	'Parent', confrelid::regclass::text, 'ToItself', conrelid = confrelid,
	'From', `+names("conrelid", "conkey")+`, 'To', `+names("confrelid", "confkey")+`)::text
FROM pg_constraint WHERE contype = 'f' AND NOT condeferred AND conparentid = 0 AND conrelid = to_regclass($1)`,
		sqldb.Quote(s.cfg.Table))))
}

// references returns nothing if the sink does not write the key's columns, or cannot read the referenced table.
func (s *search) references(ctx context.Context, key outgoingKey, rows []*row) (found []rowReference, _ error) {
	if !s.writesAll(key.From) {
		return nil, nil
	}
	query := s.referencesQuery(key)
	limit := s.tx.limitFor(len(rows))
	err := s.tx.within(ctx, limit, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		found, err = decodeRows[rowReference](sqldb.Texts(s.tx.QueryContext(ctx, query, chunkOf(rows).text())))
		return err
	})
	const syntaxOrAccess = "42"
	if reply, ok := errors.AsType[*sqldb.PostgresError](err); ok && strings.HasPrefix(reply.Code, syntaxOrAccess) {
		return nil, s.undo(ctx, s.tx, beforePiece, err)
	}
	return found, err
}

func (s *search) writesAll(columns []string) bool {
	return !slices.ContainsFunc(columns, func(name string) bool { return !slices.Contains(s.cfg.Columns, name) })
}

// referencesQuery returns the query for the rowReference of each record in a JSON array, except for deletions.
func (s *search) referencesQuery(key outgoingKey) string {
	values := func(table string, columns []string) string {
		return "ROW(" + list(columns, func(name string) string { return table + "." + sqldb.QuoteColumn(name) }) + ")"
	}
	from := values("r", key.From)
	stored := "EXISTS (SELECT FROM " + key.Parent + " p WHERE " + values("p", key.To) + " = " + from + ")"
	needs := "CASE WHEN " + from + " IS NOT NULL AND NOT " + stored + " THEN " + from + "::text END"
	offers := "NULL"
	if key.ToItself && s.writesAll(key.To) {
		offers = values("r", key.To) + "::text"
	}
	query := "SELECT json_build_object('Position', r." + position + " - 1, 'Offers', " + offers + ", 'Needs', " + needs +
		")::text FROM " + postgresRows(&s.cfg, s.shape.columns, postgresRecords(&s.cfg, s.shape.columns))
	if len(s.cfg.Key) > 0 {
		query += " WHERE r." + sqldb.QuoteColumn(Deleted) + " IS NOT TRUE"
	}
	return query
}

// decodeRows decodes the result of a query that has one JSON object in each row.
func decodeRows[T any](objects []string, err error) ([]T, error) {
	if err != nil {
		return nil, err
	}
	all := make([]T, len(objects))
	for i, object := range objects {
		if err := json.Unmarshal([]byte(object), &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}
