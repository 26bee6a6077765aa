package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// declarationLimit bounds CheckDeclarations.
const declarationLimit = 20 * time.Second

// CheckDeclarations refuses a change after which the pipeline would stop, because a database cannot deliver a table as p
// now declares it. The previous version may be running. The error is transient if a database cannot be queried.
func CheckDeclarations(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	if _, last := db.Ledger(); last == 0 { // any pipeline can continue this store
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, declarationLimit)
	defer cancel()
	err := inbox.CheckDeclarations(ctx, db, p, func() *plan.Plan { return beforeEdit(ctx, p, db) })
	e, ok := errors.AsType[*batch.Error](err)
	switch {
	case !ok || e.Code == batch.CodeStoreDamaged:
		return err
	case e.Kind != batch.Permanent:
		return batch.NewError(e.Kind, e.Code, "migrate", fmt.Errorf("the changed tables could not be checked: %w", e.Err), e.Remedy)
	}
	return cmdline.UsageError(batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate",
		fmt.Errorf("the change is refused, because it does not fit the database: %w", e.Err), e.Remedy))
}

// beforeEdit compiles the stored statements with the settings of p. It returns nil if p only follows its database, or if
// that fails. A difference from the database then suspends its tables.
func beforeEdit(ctx context.Context, p *plan.Plan, db *pebblestate.DB) *plan.Plan {
	facts, err := decide.Read(ctx, db, nil)
	if err != nil || p.Versions.Compile == nil {
		return nil
	}
	c, err := facts.ChangeTo(p)
	if err != nil || c.FollowsDatabase() || c.Was.Script == nil && c.Was.Import == nil {
		return nil
	}
	previous, err := definition.CompileScript(p.AsWritten(), c.Was.Script)
	if err != nil {
		return nil
	}
	if previous, err = facts.Adapt(previous); err != nil {
		return nil
	}
	return previous
}
