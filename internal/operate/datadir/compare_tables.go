package datadir

import (
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// CompareTables compares some tables of a stopped pipeline, or all if none is named, with their databases' present rows.
func CompareTables(ctx context.Context, t *Target, tables []string) (all []server.TableComparison, _ error) {
	sources, err := ReplicatedSources(t.Plan, tables)
	if err != nil {
		return nil, err
	}
	env := receiver.Env{Pipeline: t.Plan.Name, Logger: hclog.NewNullLogger()}
	err = t.withStore(ctx, func(db *pebblestate.DB) error {
		all = nil
		for _, source := range slices.Concat(t.Plan.ReceivedByServer()...) {
			if !slices.Contains(sources, source.Table.Source) {
				continue
			}
			v, err := inbox.VerifyStopped(ctx, db, env, source)
			if err != nil {
				return err
			}
			all = append(all, server.TableComparison(v))
		}
		return nil
	})
	return all, err
}
