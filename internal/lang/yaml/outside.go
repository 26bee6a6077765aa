package yaml

import "github.com/tridentd/tridentd/connector"

// outsideDecl is an entry of `states` whose rows are also written to an external store.
type outsideDecl struct {
	name     string
	at       pos
	settings *node
	store    connector.State
}

// outsideStores creates the external store of each state that has one.
func (c *checker) outsideStores() {
	for _, d := range c.d.outside {
		d.store, _ = constructEntry(c, connector.States, connectorUse{d.name, "state " + d.name, d.at, d.settings})
	}
}
