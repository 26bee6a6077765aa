package yaml

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// deleteExpired is a setting of every built-in external store.
func deleteExpired() connector.Setting {
	return connector.Setting{Name: "delete_expired", Kind: connector.Bool, Default: "false", Doc: "Also deletes the mirrored rows of windows past their retention."}
}

// outsideDecl is an entry of `states` whose rows are also written to an external store.
type outsideDecl struct {
	name     string
	at       pos
	settings *node
	store    connector.State
}

// outside returns nil for an entry of `states` that names no external store.
func (b *modeler) outside(name string, n *node) *outsideDecl {
	op, settings := n.operator()
	if !slices.ContainsFunc(connector.States.Entries(), func(e connector.Entry[connector.State]) bool { return e.Name == op }) {
		return nil
	}
	return &outsideDecl{name: name, at: n.keyAt, settings: settings}
}

// outsideStores creates the external store of each state that has one.
func (c *checker) outsideStores() {
	for _, d := range c.m.outside {
		d.store, _ = constructEntry(c, connector.States, connectorUse{d.name, "state " + d.name, d.at, d.settings})
	}
}

// checkOutside checks that each external store can hold the rows of its state.
func (c *checker) checkOutside(schemaOf func(name string) state.Schema) {
	for _, d := range c.m.outside {
		if _, err := d.store.Describe(schemaOf(d.name)); err != nil {
			msg, hint := saying(err)
			c.add(d.settings.keyAt, hint, "%s", msg)
		}
	}
}

// planOutside adds the external states to a plan.
func (p *Pipeline) planOutside(pl *plan.Plan) error {
	for _, d := range p.m.outside {
		o, err := plan.NewExternalState(p.name, *pl.Written(d.name), d.store)
		if err != nil {
			return err
		}
		open, check := o.Open, o.Check
		o.Open = func(env plan.Env) (sink.Table, error) {
			env.Dir = p.dir
			return open(env)
		}
		if check != nil {
			o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
				env.Dir = p.dir
				return check(ctx, env)
			}
		}
		pl.ExternalStates = append(pl.ExternalStates, o)
		pl.Lines = append(pl.Lines, o.Line())
	}
	return nil
}
