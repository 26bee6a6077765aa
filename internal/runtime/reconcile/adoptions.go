package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// adopter is the part of the wanted version that has the database's types for the columns that have outgrown their
// declared ones. The store records an adopted type with the plan, and all other processes read it from there.
type adopter struct {
	log   hclog.Logger
	woken signal

	mu       sync.Mutex // guards the fields below; a leaf
	plan     *plan.Plan // the plan that the requests belong to
	wanted   map[string][]receiver.Adoption
	refusals map[string]error
}

// Adopter is called before the receivers of a plan start. The requests for any other plan are void.
func (c *Controller) Adopter(p *plan.Plan) receiver.Adopter {
	a := &c.adoptions
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.plan != p {
		a.plan = p
		a.wanted = map[string][]receiver.Adoption{}
		a.refusals = map[string]error{}
	}
	return a
}

// Request implements receiver.Adopter.
func (a *adopter) Request(source string, wanted []receiver.Adoption) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Equal(a.wanted[source], wanted) {
		a.wanted[source] = wanted
		delete(a.refusals, source)
		a.woken.send()
	}
	return a.refusals[source]
}

func (a *adopter) changes(running Running) (all []lifecycle.Change) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(a.wanted)) {
		if wanted := a.wanted[source]; a.plan == running.Plan && len(wanted) > 0 {
			id := lifecycle.ChangeID{Kind: lifecycle.Adoption, Name: source, Version: fmt.Sprint(wanted)}
			all = append(all, lifecycle.Change{ChangeID: id, Priority: lifecycle.Repair, Incidental: true})
		}
	}
	return all
}

func (a *adopter) attempt(host Host, running Running, changes []lifecycle.Change) work {
	a.mu.Lock()
	defer a.mu.Unlock()
	var wanted []receiver.Adoption
	for _, c := range changes {
		wanted = append(wanted, a.wanted[c.Name]...)
	}
	run := func(ctx context.Context) error {
		p, err := running.Plan.WithTypes(slices.Concat(running.Plan.Definition.Adopted, wanted))
		if err == nil {
			err = p.CheckAdopted(wanted)
		}
		if err != nil {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, "")
		}
		if _, err := host.Apply(ctx, Step{Plan: p}); err != nil {
			return err
		}
		for _, c := range changes {
			a.log.Info("the database's types are adopted", "table", c.Name, "update", p.Following.Edits[c.Name])
		}
		return nil
	}
	end := func(err error, _ time.Duration) {
		if err != nil && !errors.Is(err, errOvertaken) && len(changes) == 1 { // several tables are next tried one by one
			a.refuse(changes[0].Name, wanted, running.Plan.Speller().Error(err))
		}
	}
	return work{run: run, end: end}
}

func (a *adopter) refuse(source string, tried []receiver.Adoption, err error) {
	a.log.Warn("the database's types cannot be adopted", "table", source, "error", err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !isTransient(err) && slices.Equal(a.wanted[source], tried) {
		a.refusals[source] = err
	}
}
