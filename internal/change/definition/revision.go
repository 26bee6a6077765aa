package definition

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
)

// ErrNotLatest is the cause of a refusal that follows from what the deployment wanted when the process started. After a
// rollback, a new process with the same pipeline is accepted.
var ErrNotLatest = errors.New("a later rollout has replaced this version of the pipeline")

// Revision returns the newest revision that has written to the store.
func (f *Facts) Revision() plan.Revision { return f.shared().Revision }

// CheckRevision returns an error if p is older than the store's pipeline. It does so even if both have the same plan,
// because they may differ in a function, a static table or an address.
func (f *Facts) CheckRevision(p *plan.Plan) error {
	own, stored := p.Revision, f.Revision()
	if own.Compare(stored) >= 0 {
		return nil
	}
	var cause error
	remedy := phrase.Of("use revision %d or a later one; to go back to this version, %s",
		stored.Number, SetRevision(stored.Number+1))
	switch own.Number {
	case stored.Number:
		cause = fmt.Errorf("%w: the store has revision %s, and this process has %s", ErrNotLatest, stored.Name, own.Name)
		remedy = phrase.Plain("let the rollout finish; to go back to this version, roll the deployment back")
	case 0:
		cause = fmt.Errorf("the store has revision %d of the pipeline, and this version has no revision", stored.Number)
	default:
		cause = fmt.Errorf("the store has revision %d of the pipeline, and this is revision %d", stored.Number, own.Number)
	}
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", cause, remedy)
	e.Pipeline = p.Name
	return e
}

// SetRevision is the advice to give a pipeline a revision number.
func SetRevision(number int64) phrase.Phrase {
	text := strconv.FormatInt(number, 10)
	return phrase.Set(phrase.Global("revision", text).InGo("engine.WithRevision(" + text + ")"))
}
