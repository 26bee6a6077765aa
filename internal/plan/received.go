package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Received describes a source that cannot reread its input: see package receiver. Its records are the changes of a
// database's table, and go to one table of the pipeline.
type Received struct {
	Server receiver.Server
	Table  receiver.Table
	// Layout describes the declared columns, with their types. If it changes, the table is copied again.
	Layout string
	// ColumnLayouts is like Layout for each column. It is set if the table can lose columns without being copied again.
	ColumnLayouts map[string]string
	// State names the state that has the table's rows.
	State string
	// Readers maps each state that is computed from the table to the columns that it depends on. If it is nil, all
	// states that the source feeds depend on all columns.
	Readers map[string][]string
	// NewComparison returns a Comparison for a store with a number of shards. space must not be nil.
	NewComparison func(space *spill.Space, shards int) Comparison
}

// Partition returns the only partition of the source.
func (r *Received) Partition() batch.Partition {
	return batch.Partition{Source: r.Table.Source, Topic: r.Table.Name}
}

// ReceivedByServer returns the sources that are received, in one list for each server.
func (c *Computation) ReceivedByServer() (all [][]*Received) {
	for _, s := range c.Sources {
		if s.Received == nil {
			continue
		}
		i := slices.IndexFunc(all, func(of []*Received) bool { return of[0].Server.Name() == s.Received.Server.Name() })
		if i < 0 {
			i = len(all)
			all = append(all, nil)
		}
		all[i] = append(all[i], s.Received)
	}
	return all
}

// TablesOf returns the tables of some sources.
func TablesOf(sources []*Received) []receiver.Table {
	tables := make([]receiver.Table, len(sources))
	for i, s := range sources {
		tables[i] = s.Table
	}
	return tables
}

// CheckSameServer refuses two sources whose servers have one name and different settings.
func CheckSameServer(a, b *Received) error {
	if a.Server.Name() != b.Server.Name() || a.Server.Same(b.Server) {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
		fmt.Errorf("%s and %s are read through one connection, and have different settings for it", a.Table.Source, b.Table.Source),
		"make the settings equal or, for another database, give its tables a connection name of their own")
}

// ErrReceivedInCluster is why a cluster cannot have a source that is received.
var ErrReceivedInCluster = batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
	errors.New("a cluster cannot read PostgreSQL directly"),
	"run one process, with standbys if needed, or read the table from Kafka as Debezium's change events")

// DatabaseTables names the sources that are received. Text for people leaves out their topic and partition.
func (c *Computation) DatabaseTables() (sources []string) {
	for _, s := range c.Sources {
		if s.Received != nil {
			sources = append(sources, s.ID)
		}
	}
	return sources
}

// NamePartition names a partition of a source in a message.
func (c *Computation) NamePartition(p batch.Partition) string {
	if slices.Contains(c.DatabaseTables(), p.Source) {
		return "table " + p.Source
	}
	return p.String()
}

// Replica is a table whose source is received, and can therefore send all rows again.
type Replica struct {
	Source, State string
	// LookedUp says that records look up its rows, so that their results depend on its history.
	LookedUp bool
}

// ReplicasOf lists the tables of a plan's received sources.
func ReplicasOf(p *Plan) (all []Replica) {
	for _, s := range p.Sources {
		if s.Received == nil {
			continue
		}
		looksUp := func(e *Exchange) bool {
			lookup, ok := e.Kind.(*Lookup)
			if !ok {
				return false
			}
			_, isDerived := s.Received.Readers[lookup.State]
			return isDerived || s.Received.Readers == nil || lookup.State == s.Received.State
		}
		all = append(all, Replica{Source: s.ID, State: s.Received.State, LookedUp: slices.ContainsFunc(p.Exchanges, looksUp)})
	}
	return all
}
