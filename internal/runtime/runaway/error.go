package runaway

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Remedy says how a suspension ends.
const Remedy = "correct the rows or the query, or raise the limit; the running pipeline retries in the background, " +
	"and at once after a reload"

// Error says that an operator has run away.
type Error struct {
	txstate.Suspension
	// TimedOut says that a Guard has found the operator over its time limit, not its memory or disk limit. The field is
	// not stored.
	TimedOut bool

	outline *plan.Outline // nil for a reader without the pipeline's file
}

func (e *Error) Error() string { return describe(e.outline, e.Operator) + " " + e.Cause }

// Relations names the views and sinks that need the operator. The outline must have it.
func (e *Error) Relations() []string { return e.outline.InternalOf(e.Operator).Serves }

// Subject lists the affected views and sinks for a message.
func (e *Error) Subject() string { return e.outline.List(e.Relations()) }

// Sentence says what is suspended, and why.
func (e *Error) Sentence() string {
	verb := "is"
	if len(e.Relations()) > 1 {
		verb = "are"
	}
	return fmt.Sprintf("%s %s suspended: %v", e.Subject(), verb, e)
}

// tooLarge is the cause of an error with batch.CodeBatchTooLarge, and the operator in which it has arisen.
type tooLarge struct {
	error
	operator string
}

func (e *tooLarge) Unwrap() error { return e.error }

// Locate records in err which exchange has exceeded the memory limit. It returns any other kind of error unchanged.
func Locate(err error, exchange *plan.Exchange) error {
	e, ok := err.(*batch.Error) //nolint:errorlint // a wrapper would be lost
	if !ok || e.Code != batch.CodeBatchTooLarge || e.Kind != batch.Permanent {
		return err
	}
	located := *e
	located.Err = &tooLarge{error: e.Err, operator: exchange.Name}
	return &located
}

// NameView makes an error of Locate name the query and its line. It returns any other error as it is.
func NameView(p *plan.Plan, err error) error {
	cause, located := errors.AsType[*tooLarge](err)
	e, coded := errors.AsType[*batch.Error](err)
	if !located || !coded {
		return err
	}
	x := p.Outline.InternalOf(cause.operator)
	if x == nil || len(x.Serves) == 0 {
		return err
	}
	named := *e
	named.Op = labelOf(p.Outline, x)
	named.File, named.Line = p.Outline.File, int64(p.Outline.Relation(x.Serves[0]).Line)
	named.Partition, named.Offset = batch.Partition{}, batch.NoOffset
	if p.ViewTimeouts.IsSet() || !canSuspend(p, x) {
		return &named
	}
	return phrase.AdviseAlso(&named, phrase.Plain("with SET view_timeout = '30s', a continuous run suspends only this query"))
}

// Blamed names the views and sinks of a plan whose operator has run away or exceeded the memory limit, if err says so.
func Blamed(p *plan.Plan, err error) []string {
	var operator string
	if e, ok := errors.AsType[*Error](err); ok {
		operator = e.Operator
	} else if cause, ok := errors.AsType[*tooLarge](err); ok {
		operator = cause.operator
	}
	if x := p.Outline.InternalOf(operator); x != nil && !isTable(p, x) {
		return x.Serves
	}
	return nil
}
