package replay

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// TryRecorded computes the first batch that o.Store has recorded but not committed, and discards the result. It returns
// the error with which a run of p would refuse to finish that batch. It asks the sinks whether they have the batch, and
// writes no output to them.
func TryRecorded(ctx context.Context, p *plan.Plan, o Options) (err error) {
	r := newRun(p, o)
	if err := r.followStore(ctx); err != nil {
		return err
	}
	if err := r.chooseRange(ctx); err != nil {
		return err
	}
	cfg := r.config(o.Store)
	cfg.Delivery = exec.Delivery{Deliver: true, Gathered: o.Store}
	x := exec.New(cfg)
	defer func() { err = errors.Join(err, closeExecutor(ctx, x)) }()
	head, err := x.Open(ctx)
	if err != nil {
		return err
	}
	return x.Try(ctx, &head.Recorded[0])
}
