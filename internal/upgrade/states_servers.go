package upgrade

import (
	"context"

	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// mixedServers finds the tables of change events that have rows of several servers, and also rows whose server was not
// recorded. The truncate of any server would delete those.
func mixedServers(ctx context.Context, s *Store) (found Finding, _ error) {
	var tables []string
	for _, stored := range s.Definition.States {
		if name := stored.Schema.Name; s.Definition.Roles.Is(name, plan.RolePositions) {
			tables = append(tables, s.Definition.Roles.Owner(name))
		}
	}
	if len(tables) == 0 {
		return found, nil
	}
	// Events without a server's name have log 0 under any version.
	last, err := era{txstate.SemanticsInitial, txstate.Semantics6}.lastEntry(ctx, s.DB)
	if err != nil {
		return found, err
	}
	if tables, err = last.survivors(s, tables); err != nil {
		return found, err
	}
	snap, err := s.DB.Snapshot()
	if err != nil {
		return found, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, table := range tables {
		positions := s.Definition.Companion(table, plan.RolePositions).Schema
		if snap.Outdated(positions.Name) { // that format has no servers
			continue
		}
		logs, err := logsIn(ctx, snap, positions)
		if err != nil {
			return found, err
		}
		if logs[0] && len(logs) > 2 {
			found.States = append(found.States, table)
		}
	}
	return found, nil
}

// logsIn returns the set of debezium.Position.Log in the positions of a table.
func logsIn(ctx context.Context, snap *pebblestate.Snapshot, positions state.Schema) (map[int64]bool, error) {
	if err := checkLocal(snap, positions.Name); err != nil {
		return nil, err
	}
	keys := cdc.NewStoredKeys(len(positions.Key), snap.Shards(), nil)
	logs := map[int64]bool{}
	for row, err := range snap.Scan(ctx, positions.Name, nil, nil) {
		if err != nil {
			return nil, err
		}
		log, isLive, err := keys.LogOf(row.Key, row.Value)
		if err != nil {
			return nil, err
		}
		if isLive {
			logs[log] = true
		}
	}
	return logs, nil
}
