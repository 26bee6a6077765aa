package cdc

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file stops the run at an event that shows one of the debezium.Risks.

// AcceptRisk returns the advice to accept a risk.
func AcceptRisk(risk debezium.Risks) phrase.Phrase {
	name := risk.Names()[0]
	inGo := fmt.Sprintf("debezium.Format.AcceptRisks(%q)", name)
	return phrase.Set(phrase.Option("accept_risks", name).List().Where("under decode.debezium").InGo(inGo))
}

// checkRisk reports w with warn if the source of an event accepts the risk, and otherwise returns the error for it. The
// event is not a bad record, because skipping it would not make the table right.
func checkRisk(warn func(plan.Warning), e *Event, risk debezium.Risks, w plan.Warning) error {
	if e.Accepted.Has(risk) {
		warn(w)
		return nil
	}
	remedy := phrase.Of("%s; to continue with this event, %s", w.Remedy, AcceptRisk(risk))
	return phrase.NewError(batch.Permanent, batch.CodeChangesMissed, w.Subject, errors.New(w.Text), remedy).
		At(e.Origin.Partition, e.Origin.Offset)
}

// CheckUnkeyed is for an update without an old row, in a table whose key has a column that is not in the record's key.
func CheckUnkeyed(tc *plan.TaskContext, e *Event, table, column string) error {
	return checkRisk(tc.Warn, e, debezium.OtherKey, plan.Warning{
		Subject: "table " + table + ", key " + column,
		Text: "this column is not in the records' keys, and updates lack the old row; unless the replica identity " +
			"covers it, a change of the column leaves the old row in the table",
		Remedy: DeleteRemedy,
	})
}

// checkNewLog is for an event whose position goes back while its time advances.
func checkNewLog(c *plan.KeyContext, table string, e *Event) error {
	return checkRisk(c.Warn, e, debezium.LostLog, plan.Warning{
		Subject: "table " + table + ", log position",
		Text: fmt.Sprintf("the database's log position goes back at offset %d of %v while its time advances, "+
			"as after a restore or a binlog reset; the table may have changes that the database has lost",
			e.Origin.Offset, e.Origin.Partition),
		Remedy: "if the database has lost changes, truncate and refill its table, or let the connector take a new snapshot",
	})
}
