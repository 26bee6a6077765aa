package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// placed is the part of a pebblestate.DB that records where the rows are.
type placed interface {
	Placement() pebblestate.Placement
	Place(ctx context.Context, p pebblestate.Placement) error
	Store() txstate.Store
}

// CheckPlacement returns an error unless a plan, with or without a cluster, can run on a store.
func CheckPlacement(db placed, p *plan.Plan) error {
	refuse := func(cause error, remedy phrase.Phrase) error {
		e := phrase.NewError(batch.Permanent, batch.CodeConfiguration, "cluster", cause, remedy)
		e.Pipeline = p.Name
		return e
	}
	switch placed := db.Placement(); {
	case placed.Seeded && (p.Cluster == nil || p.Cluster.Slots != placed.Slots):
		return refuse(fmt.Errorf("the pipeline's state is spread over a cluster of %d slots", placed.Slots),
			phrase.Of("set cluster.slots to %d; to change or remove it, create a savepoint with that setting, "+
				"stop all workers, and restore the savepoint with the new one", placed.Slots))
	case placed.Generation != 0 && p.Cluster == nil:
		return refuse(fmt.Errorf("the pipeline's state was being moved to a cluster of %d slots", placed.Slots),
			phrase.Of("run it with cluster.slots set to %d until all slots are ready", placed.Slots))
	}
	return nil
}

// states lists the states whose rows the slots hold.
func (m *Master) states() []string { return slices.Sorted(maps.Keys(m.homes)) }

// continues reports whether a placement is complete, or can be completed by this master's plan.
func (m *Master) continues(p pebblestate.Placement) bool {
	return p.Seeded || p.Generation != 0 && p.Slots == m.worker.slots && slices.Equal(p.States, m.states())
}

// Place moves the rows of a whole store to the slots, and returns when they all have them. For a store that has been
// placed, it only adds the plan's new states. fresh lets an empty store replace the rows of an earlier run.
func (m *Master) Place(ctx context.Context, fresh bool) error {
	db, err := m.cfg.DB()
	if err != nil {
		return err
	}
	w, p := m.worker, db.Placement()
	if p.Seeded {
		return m.placeNewStates(ctx, db)
	}
	if !m.continues(p) {
		generation, err := m.nextGeneration(ctx, db, fresh)
		if err != nil {
			return err
		}
		p = pebblestate.Placement{Generation: generation, Slots: w.slots, States: m.states()}
		if err := m.announce(ctx, db, p); err != nil {
			return err
		}
	}
	w.log.Info("the state is being distributed to the slots", "slots", p.Slots, "generation", p.Generation)
	if err := m.await(ctx, (*protocol.Master).AllPlaced); err != nil {
		return err
	}
	defer m.seeder.Close()
	p.Seeded = true
	return m.announce(ctx, db, p)
}

// placeNewStates adds the plan's new states to a seeded placement.
func (m *Master) placeNewStates(ctx context.Context, db *pebblestate.DB) error {
	p := db.Placement()
	added := slices.DeleteFunc(m.states(), func(name string) bool { return slices.Contains(p.States, name) })
	if len(added) == 0 {
		return nil
	}
	p.States = append(p.States, added...)
	return db.Place(ctx, p)
}

// AwaitSlots waits until all slots are restored, if they hold rows.
func (m *Master) AwaitSlots(ctx context.Context, db placed) error {
	if !db.Placement().Seeded {
		return nil
	}
	return m.await(ctx, (*protocol.Master).AllPlaced)
}

// nextGeneration waits for all slots, and returns a generation that replaces whatever they hold.
func (m *Master) nextGeneration(ctx context.Context, db placed, fresh bool) (uint64, error) {
	var reports []protocol.Report
	var generation uint64
	err := m.await(ctx, func(machine *protocol.Master) (ok bool) {
		reports = machine.Reports()
		generation, ok = machine.NextGeneration()
		return ok
	})
	if err != nil {
		return 0, err
	}
	committed, err := lastCommit(ctx, db)
	if err != nil {
		return 0, err
	}
	for _, r := range reports {
		if committed.Txid == 0 && r.Applied > 0 && !fresh {
			return 0, dataLost(fmt.Errorf("%w: slot %d holds txid %d, the ledger is empty",
				protocol.ErrLedgerBehind, r.Slot, r.Applied))
		}
	}
	return max(generation, db.Placement().Generation+1), nil
}

// announce makes a placement durable, then tells the slots.
func (m *Master) announce(ctx context.Context, db placed, p pebblestate.Placement) error {
	if err := db.Place(ctx, p); err != nil {
		return err
	}
	m.step(func(machine *protocol.Master) {
		machine.Place(protocol.Placement{Generation: p.Generation, Seeded: p.Seeded, Delivered: p.Delivered})
	})
	return nil
}

// await waits until the slots' reports satisfy a condition.
func (m *Master) await(ctx context.Context, condition func(*protocol.Master) bool) error {
	for {
		met := false
		m.step(func(machine *protocol.Master) { met = condition(machine) })
		if met {
			return nil
		}
		select {
		case <-m.reported:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
