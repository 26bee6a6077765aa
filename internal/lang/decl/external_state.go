package decl

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// ExternalState is an entry of `states` whose rows are also written to an external store.
type ExternalState struct {
	Name     string
	At       diag.Pos
	Settings *setting.Node
	Store    connector.State
}

// externalStores creates the external store of each state that has one.
func (c *connecting) externalStores() {
	for _, d := range c.d.ExternalStates {
		d.Store, _ = constructEntry(c, connector.States, connectorUse{d.Name, "state " + d.Name, d.At, d.Settings})
	}
}
