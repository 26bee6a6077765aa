package pgsource

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A declared type need not be the database's, as long as it takes the values. This file tries some of them for doctor.

// sampledRows is how many rows of a table are tried.
const sampledRows = 100

// labelsQuery takes the OID of an enum or of an array of one, and returns a value for each label.
const labelsQuery = `SELECT CASE WHEN y.oid = enumtypid THEN enumlabel::text ELSE ARRAY[enumlabel]::text END
FROM pg_type y JOIN pg_enum ON enumtypid IN (y.oid, y.typelem) WHERE y.oid = %d ORDER BY enumsortorder`

// checkValues warns of each column whose declared type does not take a label of its enum or, before a copy, a value of
// the first rows.
func (x *examination) checkValues(ctx context.Context, subject string, t receiver.Table, r *relation) {
	warn := func(code batch.Code, text, remedy string) {
		x.findings = append(x.findings, doctor.Finding{Level: doctor.Warn, Subject: subject, Code: code, Text: text, Remedy: remedy})
	}
	bad := map[string]error{}
	try := func(sql string, columns ...string) {
		if err := x.tryValues(ctx, t, sql, columns, bad); err != nil {
			warn(doctor.CodeNotChecked, "its values were not checked: "+err.Error(), "run doctor again")
		}
	}
	for _, name := range t.Columns {
		if c := r.Columns[name]; len(c.Labels) > 0 {
			try(fmt.Sprintf(labelsQuery, c.Type), name)
		}
	}
	if x.needsCopy(t, r) {
		try(limitLocks+fmt.Sprintf("SELECT %s FROM %s LIMIT %d", join(t.Columns, sqldb.QuoteColumn), r.only(), sampledRows), t.Columns...)
	}
	for _, name := range t.Columns {
		if err := bad[name]; err != nil {
			warn(batch.CodeBadRecord, fmt.Sprintf("column %s: %v", name, err),
				"declare a type that takes the value, such as text; by default, a row with it stops the run")
		}
	}
}

// tryValues runs a query whose results are values of the columns, and adds the first error of each column to bad.
func (x *examination) tryValues(ctx context.Context, t receiver.Table, sql string, columns []string, bad map[string]error) error {
	results := x.control.Exec(ctx, sql)
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			for i, text := range rows.Values() {
				if name := columns[i]; text != nil && bad[name] == nil {
					bad[name] = t.CheckValue(name, text)
				}
			}
		}
	}
	return results.Close()
}
