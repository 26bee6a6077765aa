package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// A pipeline cannot change while a batch is recorded, and abandoning the batch needs the consent of every target.
// Options.Without is the way out if a target can never give it. That hides nothing: a target that holds the abandoned
// batch no longer agrees with the store, so every later run refuses it.

// leftOut returns the target that stands in for a sink of Options.Without. Like any at-least-once target, it takes its
// progress from the store.
func leftOut(name string) *target { return &target{Sink: sink.AtLeastOnce(unopened{}), name: name} }

// unopened is the destination of a sink that is left out.
type unopened struct{}

func (unopened) Send(context.Context, *sink.Output) error {
	return batch.NewError(batch.Permanent, batch.CodeInternal, "", errors.New("the sink has been left out"), "")
}

func (unopened) Close(context.Context) error { return nil }

// targetName is the name of a sink or an external state, with the Op of the errors that it is blamed for.
type targetName struct{ name, op string }

func (c *Targets) targetNames() (all []targetName) {
	for _, s := range c.cfg.Plan.Sinks {
		all = append(all, targetName{s.Name, sinkOp(s.Name)})
	}
	for _, o := range c.cfg.Plan.ExternalStates {
		all = append(all, targetName{o.Schema.Name, compute.OutsideName(o.Schema.Name)})
	}
	return all
}

// checkWithout refuses an unknown name in Options.Without.
func (c *Targets) checkWithout() error {
	var known []string
	for _, t := range c.targetNames() {
		known = append(known, t.name)
	}
	for _, name := range c.cfg.Without {
		if !slices.Contains(known, name) {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "abandon",
				fmt.Errorf("there is no sink or external state %q", name), "choose among "+strings.Join(known, ", "))
		}
	}
	return nil
}

// AdviseWithout extends the remedy of an error with which a target prevents abandoning a batch. It returns any other
// error unchanged.
func (c *Targets) AdviseWithout(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		return err
	}
	for _, t := range c.targetNames() {
		if t.op == e.Op {
			names := slices.Concat(c.cfg.Without, []string{t.name})
			return phrase.AdviseAlso(e, phrase.Of("if the batch can never commit, %s", abandonWithout(names)))
		}
	}
	return err
}

// abandonWithout is the advice to abandon a batch without the named targets.
func abandonWithout(names []string) phrase.Phrase {
	list := strings.Join(names, ", ")
	return phrase.Of("drop it regardless of %s %s", list, cmdline.ByCaller(
		cmdline.Abandon.For("--without", strings.Join(names, ",")).By(),
		phrase.Plain("by calling admin.AbandonWithout")))
}
