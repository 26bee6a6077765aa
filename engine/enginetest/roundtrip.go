package enginetest

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkingValues calls run. If that succeeds, it reports the values that p's marshalers have changed meanwhile.
func checkingValues(p *plan.Plan, run func() error) (err error) {
	losses := value.Losses(p.Types().Marshaled, func() { err = run() })
	if err != nil || losses == nil {
		return err
	}
	return fmt.Errorf("a value does not come back as it was set: %w; correct the methods, give the type a method Equal, "+
		`or tag the field trident:"-" if it need not come back`, losses)
}
