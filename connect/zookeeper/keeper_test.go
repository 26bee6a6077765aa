package zookeeper

import "github.com/tridentd/tridentd/engine"

// This is in a test, because pipeline files use the package below the engine.
var _ engine.Keeper = (*Keeper)(nil)
