package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// ExtraRows describes the rows that a sink's table or hash has and the store does not. Nothing shows whether the lost
// attempt or another program has written them, so only the user can decide to delete them.
type ExtraRows struct {
	sink  string
	count int
	keys  []string // the first ones, quoted
	// hasExpired says that they include the windows that the store has forgotten, if there are any.
	hasExpired bool
}

func newExtraRows(p *plan.Plan, sink string) *ExtraRows {
	return &ExtraRows{sink: sink, hasExpired: deletesExpired(p, sink)}
}

const shownKeys = 20

func (e *ExtraRows) add(key string) {
	e.count++
	if len(e.keys) < shownKeys {
		e.keys = append(e.keys, strconv.Quote(key))
	}
}

func (e *ExtraRows) String() string {
	keys := strings.Join(e.keys, ", ")
	if more := e.count - len(e.keys); more > 0 {
		keys += fmt.Sprintf(" and %d more", more)
	}
	if e.hasExpired {
		keys += "; " + expiredAreDeleted
	}
	return fmt.Sprintf("sink %s would lose the rows with these keys: %s", e.sink, keys)
}

// FindExtraRows returns the rows that Keep would delete from the tables and hashes of sinks. It changes no rows.
func (c *Targets) FindExtraRows(ctx context.Context, k Keeping) (all []*ExtraRows, _ error) {
	for i, t := range c.sinks {
		table, ok := sinkport.As[sinkport.Replacer](t.Sink)
		if !ok || !slices.Contains(k.Refilled, t.name) {
			continue
		}
		rows := &sink.Output{Stream: sink.NewStream(c.writtenRows(ctx, c.cfg.Plan.Sinks[i]))}
		extra, err := c.extraRowsIn(ctx, table, t.name, rows)
		if err != nil {
			return nil, adviseNoDelete(t.blame(err))
		}
		if extra.count > 0 {
			all = append(all, extra)
		}
	}
	return all, nil
}

// extraRowsIn returns the rows that a refill would delete from the table or the hash of a sink.
func (c *Targets) extraRowsIn(ctx context.Context, table sinkport.Replacer, name string, rows *sink.Output) (*ExtraRows, error) {
	refill, err := c.refillOf(ctx, name, rows)
	if err != nil {
		return nil, err
	}
	extra := newExtraRows(c.cfg.Plan, name)
	return extra, table.ExtraKeys(ctx, refill, extra.add)
}

// RefuseDeleting fails if there are extra rows. It is for callers that cannot ask the user about them.
func RefuseDeleting(extra []*ExtraRows) error {
	if len(extra) == 0 {
		return nil
	}
	var texts []string
	for _, e := range extra {
		texts = append(texts, e.String())
	}
	return phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "keep-output", errors.New(strings.Join(texts, "; ")),
		phrase.Of("if the uncommitted batch has written them all, %s; if some come from elsewhere, %s",
			cmdline.KeepOutput.With(cmdline.Delete).Run(), cmdline.KeepOutput.With(cmdline.NoDelete).Run()))
}
