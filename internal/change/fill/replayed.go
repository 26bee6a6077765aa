package fill

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// ContinueReplay is like NewOperators, for operators that have got their records from a replay, which must be complete.
// The step starts from a copy of their replayed states. It retracts the rows that the replay's scratch copies have given
// them, and inserts those of inputOf. It allows only one round.
func ContinueReplay(
	ctx context.Context, env *Env, replayed *pebblestate.DB, p *plan.Plan, subject string, inputOf func(state string) Input,
) (*Operators, error) {
	db, err := env.Stage(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range p.Exchanges {
		for _, st := range compute.StatesOf(e) {
			m := NewMapping(env, Input{Store: replayed, State: st.Schema.Name}, Unchanged, db, st.Schema.Name, subject)
			m.schemas = append(m.schemas, st.Schema)
			if err := errors.Join(m.Round(ctx), m.Close()); err != nil {
				return nil, errors.Join(err, db.Close())
			}
		}
	}
	o := &Operators{plan: p, subject: subject, clocks: map[string]int64{}}
	if o.feeder, err = feederInto(ctx, env, db, p, o.clocks); err != nil {
		return nil, err
	}
	o.follow(func(state string) Input { return Input{Store: replayed, State: state, retracts: true} })
	o.follow(inputOf)
	return o, nil
}

// Unchanged is the MapRow that copies a state.
func Unchanged(key, row []byte) (newKey, newRow []byte, _ error) { return key, row, nil }
