package exec

import (
	"context"
	"fmt"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Surveyed is what one source reports about its partitions.
type Surveyed struct {
	Source *plan.Source
	Parts  []emitter.Survey
	Err    error // the source did not answer
}

// Survey asks sources what they hold, without opening them for a run. It asks them concurrently, each with its own
// saved positions, and returns their answers in the same order.
func Survey(
	ctx context.Context, sources []*plan.Source, saved []txstate.SavedPosition, q emitter.SurveyQuery,
) []Surveyed {
	all := make([]Surveyed, len(sources))
	var wg sync.WaitGroup
	for i, src := range sources {
		all[i].Source = src
		if src.Survey == nil {
			all[i].Err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "survey",
				fmt.Errorf("source %s cannot report its available offsets", src.ID), "")
			continue
		}
		mine := q
		mine.Saved = nil
		for _, p := range saved {
			if p.Source == src.ID {
				mine.Saved = append(mine.Saved, p.Position)
			}
		}
		wg.Go(func() {
			ctx := ownoutput.NewContext(ctx, withLeftOut(src, saved))
			all[i].Parts, all[i].Err = src.Survey(ctx, plan.Env{Logger: hclog.NewNullLogger()}, mine)
			if all[i].Err != nil {
				all[i].Err = fmt.Errorf("source %s: %w", src.ID, all[i].Err)
			}
		})
	}
	wg.Wait()
	return all
}
