package pgsource

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A declared type need not be the database's, as long as it takes the values. This file tries some of them for doctor.

// sampledRows is how many rows of a table are tried.
const sampledRows = 100

// checkValues warns of each column whose declared type may not take all values or, before a copy, does not take one of
// the first rows.
func (x *examination) checkValues(ctx context.Context, subject string, t receiver.Table, r *relation) {
	warn := func(code batch.Code, text, remedy string) {
		x.findings = append(x.findings, doctor.Finding{Level: doctor.Warn, Subject: subject, Code: code, Text: text, Remedy: remedy})
	}
	for _, w := range typeWarnings(t, r) {
		warn(batch.CodeBadRecord, w.text, w.remedy.Spell(x.speller))
	}
	for _, w := range lossWarnings(t, r.Unusable) {
		warn(batch.CodeColumnMissing, w.text, w.remedy.Spell(x.speller))
	}
	if r.Locked {
		warn(doctor.CodeNotChecked, "its generated columns were not checked, because another session has locked it", "run doctor again")
	}
	if !x.needsCopy(t, r) || r.Adoptions != nil {
		return
	}
	bad, err := x.tryValues(ctx, t, r)
	if err != nil {
		warn(doctor.CodeNotChecked, "its values were not checked: "+err.Error(), "run doctor again")
	}
	for i, err := range bad {
		if err != nil {
			warn(batch.CodeBadRecord, fmt.Sprintf("column %s: %v", t.Columns[i], err),
				"declare a type that takes the value, such as text, or correct the value")
		}
	}
}

// tryValues reads the first rows of a table, and returns the first error of each column.
func (x *examination) tryValues(ctx context.Context, t receiver.Table, r *relation) (bad []error, _ error) {
	bad = make([]error, len(t.Columns))
	results := x.control.Exec(ctx, limitLocks+fmt.Sprintf("SELECT %s FROM %s LIMIT %d", r.selectList(t), r.only(), sampledRows))
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			for i, text := range rows.Values() {
				if text != nil && bad[i] == nil {
					bad[i] = t.CheckValue(t.Columns[i], text)
				}
			}
		}
	}
	return bad, results.Close()
}
