package sqlsink

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// streamNames maps the OID of each enum label in the table to the name that the stream uses for it. It is stored in a
// row of keysTable.
type streamNames map[string]streamName

type streamName struct {
	Name string `json:"name"`
	// Former is the stream's previous name for the label. It is kept because rows from several source tables can switch
	// to the new name in different batches.
	Former string `json:"former,omitempty"`
}

// labelsEntry returns the value of the column sink in the row of keysTable that holds the streamNames.
func (s *Sink) labelsEntry() string { return "labels:" + s.cfg.Sink }

// loadLabels updates s.shape.labels, and returns the stream's names.
func (s *Sink) loadLabels(ctx context.Context, tx *transaction) (streamNames, error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	labels, err := readLabels(ctx, tx, s.shape.columns)
	if err != nil {
		return nil, err
	}
	s.shape.labels = labels
	return s.readStreamNames(ctx, tx)
}

func (s *Sink) readStreamNames(ctx context.Context, tx *transaction) (streamNames, error) {
	known := streamNames{}
	if !s.keys.usable {
		return known, nil
	}
	from, _ := s.keys.own()
	texts, err := sqldb.Texts(tx.QueryContext(ctx, "SELECT record"+from, s.cfg.Pipeline, s.labelsEntry()))
	if err == nil && len(texts) > 0 {
		err = json.Unmarshal([]byte(texts[0]), &known)
	}
	return known, err
}

func (s *Sink) saveStreamNames(ctx context.Context, tx *transaction, names streamNames) error {
	if !s.keys.usable {
		return nil
	}
	entry := keyEntry{Pipeline: s.cfg.Pipeline, Sink: s.labelsEntry(), Record: jsonText(names)}
	return tx.apply(ctx, s.keys.statements(), false, jsonText([]keyEntry{entry}), 1)
}

// noteFirstNames records the present names if there are none yet. The table may have rows from an earlier release, and a
// label may be renamed before the next batch.
func (s *Sink) noteFirstNames(ctx context.Context, tx *transaction, enums enumLabels) error {
	if len(enums) == 0 {
		return nil
	}
	names, err := s.readStreamNames(ctx, tx)
	if err != nil || len(names) > 0 {
		return err
	}
	for _, labels := range enums { // order: a map is made
		for name, oid := range labels { // order: likewise
			names[oid] = streamName{Name: name}
		}
	}
	return s.saveStreamNames(ctx, tx, names)
}

// checkReusedNames fails if the table has rows with a renamed label whose old name, which the stream still uses, now
// belongs to another label. A record with that name could mean either label. The remedy sets those rows back to the
// stream's names, so that nothing needs to be translated.
func (s *Sink) checkReusedNames(ctx context.Context, tx *transaction, known streamNames) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	table := sqldb.Quote(s.cfg.Table)
	var cause error
	var statements, oids []string
	for _, c := range s.shape.columns {
		labels := s.shape.labels[c.BaseType()]
		reused := reusedNames(labels, known)
		if reused == nil {
			continue
		}
		column := sqldb.QuoteColumn(c.Name)
		where := fmt.Sprintf("WHERE %s::text IN (%s)", column, list(reused, sqldb.Literal))
		used, err := sqldb.Texts(tx.QueryContext(ctx, "SELECT "+column+"::text FROM "+table+" "+where+" LIMIT 1"))
		if err != nil {
			return err
		}
		if len(used) == 0 {
			continue
		}
		cause = fmt.Errorf("the label '%s' in column %s of table %s was renamed to '%s', and another label now has its old name",
			known[labels[used[0]]].Name, c.Name, s.cfg.Table, used[0])
		var cases []byte
		for _, name := range reused {
			cases = fmt.Appendf(cases, " WHEN %s THEN %s", sqldb.Literal(name), sqldb.Literal(known[labels[name]].Name))
			oids = append(oids, labels[name])
		}
		statements = append(statements,
			fmt.Sprintf("UPDATE %s SET %s = CASE %s::text%s END::%s %s", table, column, column, cases, c.BaseType(), where))
	}
	if cause == nil {
		return nil
	}
	forget := fmt.Sprintf("UPDATE %s SET record = record::jsonb - ARRAY[%s] WHERE pipeline = %s AND sink = %s",
		s.keys.name(), list(oids, sqldb.Literal), sqldb.Literal(s.cfg.Pipeline), sqldb.Literal(s.labelsEntry()))
	return batch.NewError(batch.Transient, batch.CodeConfiguration, "write", cause,
		"to restore the old names, run in "+s.db.Place+" as one transaction, leaving out any rows of other writers: "+
			script(append(statements, forget)))
}

// reusedNames returns, sorted, the labels of an enum whose name in the stream now belongs to another label.
func reusedNames(labels map[string]string, known streamNames) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if was, isKnown := known[labels[name]]; isKnown && was.Name != name && labels[was.Name] != "" {
			names = append(names, name)
		}
	}
	return names
}
