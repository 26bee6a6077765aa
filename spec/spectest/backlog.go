package spectest

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/internal/operate/backlog"
)

// checkBacklog reruns the test's records in other batches. It adds a failure to out if the results differ, and a note if
// they cannot be compared.
func (r *run) checkBacklog(ctx context.Context, out *Outcome) error {
	const skipped = "not compared with a backlog: "
	if r.fails {
		out.Notes = append(out.Notes, skipped+"the test expects an error")
		return nil
	}
	test := backlog.Test{Script: r.script, Build: r.build, SinkValue: r.p.SinkValue}
	switch difference, err := test.Check(ctx); {
	case errors.Is(err, backlog.ErrUntimely):
		out.Notes = append(out.Notes, skipped+err.Error())
	case err != nil:
		return fmt.Errorf("%s: %w", r.test.Place, err)
	case difference != "":
		out.Failures = append(out.Failures, r.test.Place+": "+difference)
	}
	return nil
}
