package pgserve

import (
	"context"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// This file has what a statement waits for if the pipeline follows the views of a database.

// lookupTimeout limits how long a statement without tridentd.read_after waits for a view that is new in the database.
const lookupTimeout = 5 * time.Second

// listings are the catalogs that describe all views.
var listings = []string{"pg_class", "pg_attribute", "pg_views", "pg_matviews", "pg_tables"}

// awaitsViews reports whether a query must wait until the pipeline has the current definitions of the database views
// that it follows. That applies if tridentd.read_after is now, and the transaction has no snapshot yet. A wait that
// finds all views current serves all messages that had arrived before it.
func (s *session) awaitsViews() bool {
	return s.settings.readAfter.now && s.tx.view == nil && s.viewsAwaited != s.arrivals.bytes.Load()
}

// awaitViews waits for the current definitions of the views that a command reads, if awaitsViews is true. Unlike
// awaitWrites, it must run before the query is bound.
func (s *session) awaitViews(ctx context.Context, c *command) error {
	if !s.awaitsViews() {
		return nil
	}
	ctx, cancel := s.limitReadAfter(ctx)
	defer cancel()
	arrived := s.arrivals.bytes.Load()
	allCurrent := true
	err := s.server.pipeline.AwaitViews(ctx, func(outdated []string) []string {
		allCurrent = false
		return s.readBy(c, outdated)
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err == nil && allCurrent {
		s.viewsAwaited = arrived
	}
	return err
}

// findsNewView looks for new views if a command has failed for an unknown name. It reports whether to try again.
func (s *session) findsNewView(ctx context.Context, c *command, err error) (found bool) {
	if err == nil || s.tx.view != nil || s.settings.readAfter.now || explain(err).code != pgerror.UndefinedTable {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_ = s.server.pipeline.AwaitViews(ctx, func(outdated []string) []string { // the next try says what is still missing
		return s.readBy(c, outdated)
	})
	return true
}

// readBy returns those of some relations that a command may read, in any schema of the search path. c may be nil.
func (s *session) readBy(c *command, relations []string) (read []string) {
	var query *ast.Node
	switch {
	case c == nil:
		return nil
	case c.plan != nil:
		query = c.plan.Syntax()
	default:
		query = c.query()
	}
	parse.Walk(query, func(n *ast.Node) bool {
		if v := n.GetRangeVar(); v != nil {
			read = append(read, namedBy(v, relations)...)
		}
		if call := n.GetFuncCall(); call != nil && s.isDeclaredFunction(call) { // its body may read any of them
			read = append(read, relations...)
		}
		return true
	})
	return read
}

func (s *session) isDeclaredFunction(call *ast.FuncCall) bool {
	v, err := s.peek()
	if err != nil {
		return true
	}
	defer v.release()
	name := parse.Names(call.Funcname)
	return v.catalog.Source.DeclaresFunction(name[len(name)-1])
}

// namedBy returns those of some relations that a name may refer to or describe.
func namedBy(v *ast.RangeVar, relations []string) []string {
	if v.Schemaname == "information_schema" || slices.Contains(listings, v.Relname) {
		return relations
	}
	return slices.DeleteFunc(slices.Clone(relations), func(text string) bool {
		name, _ := relname.Parse(text)
		return name.Name != v.Relname || v.Schemaname != "" && v.Schemaname != name.Schema
	})
}
