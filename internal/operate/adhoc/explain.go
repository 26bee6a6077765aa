package adhoc

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/pebblestate"
)

// ignoredOptions are those of PostgreSQL's EXPLAIN that only add or remove details.
var ignoredOptions = []string{"verbose", "settings", "buffers", "wal", "timing", "summary"}

func (s *statement) readExplainOptions(options []*ast.Node) error {
	for _, n := range options {
		o := n.GetDefElem()
		word := o.GetArg().GetString_().GetSval()
		isOff := word == "false" || word == "off" || o.GetArg().GetInteger() != nil && o.Arg.GetInteger().Ival == 0
		switch {
		case o.Defname == "analyze":
			s.analyzes = !isOff
		case o.Defname == "costs":
			s.hidesCosts = isOff
		case o.Defname == "format" && word == "text", slices.Contains(ignoredOptions, o.Defname):
		default:
			m := &parse.Error{
				Code: pgerror.FeatureNotSupported, Offset: max(int(o.Location), 0),
				Msg: "this option of EXPLAIN is not supported", Hint: "write EXPLAIN or EXPLAIN ANALYZE",
			}
			return execute.Invalid(&mistakeList{m.Msg + ": " + o.Defname, s.file, []*parse.Error{m}}, m.Hint)
		}
	}
	return nil
}

// explain returns the plan, and says which materialized views it computes, and which are costly to maintain.
func (q *compiled) explain() []string {
	lines := slices.Concat(q.plan.Explain(), q.notes)
	o := q.catalog.outline
	for _, r := range o.Upstream(q.named...) {
		for _, c := range r.Costs {
			lines = append(lines, fmt.Sprintf("maintaining %s gets slower as the tables grow: %s, %s", r.Label(), o.File, c))
		}
	}
	return lines
}

// explain emits the plan of a query. The clients of PostgreSQL's protocol also get its costs.
func (e *Engine) explain(ctx context.Context, snap *pebblestate.Snapshot, s *statement, q *compiled, emit func([]value.Value) error) error {
	if s.form != typed || s.hidesCosts {
		return emitLines(q.explain(), emit)
	}
	lines, err := e.explainWithCosts(ctx, snap, s, q)
	if err != nil {
		return err
	}
	return emitLines(lines, emit)
}

// analyze runs a query, and emits its plan with what it has cost.
func (e *Engine) analyze(
	ctx context.Context, snap *pebblestate.Snapshot, q *compiled, args []value.Value, emit func([]value.Value) error,
) error {
	began, returned := time.Now(), 0
	read, err := q.plan.Run(ctx, e.limits, snap, args, func([]value.Value) error {
		returned++
		return nil
	})
	if err != nil {
		return err
	}
	took := time.Since(began).Round(time.Microsecond)
	return emitLines(append(q.explain(), fmt.Sprintf("rows read: %d, rows returned: %d, time: %s", read, returned, took)), emit)
}

func emitLines(lines []string, emit func([]value.Value) error) error {
	for _, line := range lines {
		if err := emit([]value.Value{value.StringOf(line)}); err != nil {
			return err
		}
	}
	return nil
}
