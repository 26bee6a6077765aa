package pgserve

import (
	"context"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// This file has what a statement waits for if the pipeline follows the views of a database.

// lookupTimeout limits how long a statement without tridentd.read_after waits for a view that is new in the database.
const lookupTimeout = 5 * time.Second

// listings are the catalogs that describe all views.
var listings = []string{
	"pg_class", "pg_attribute", "pg_views", "pg_matviews", "pg_tables", "pg_index", "pg_indexes", "pg_constraint",
	"pg_description", "pg_depend", "pg_rewrite",
}

// typeListings are the catalogs that describe types and functions.
var typeListings = []string{"pg_type", "pg_enum", "pg_range", "pg_proc", "pg_namespace"}

// typeLookups are the types and functions that take the name of a type as a string.
var typeLookups = []string{"regtype", "to_regtype"}

// lookups are the types and functions that take the name of a relation as a string.
var lookups = []string{"regclass", "to_regclass", "pg_get_viewdef"}

// awaitsViews reports whether a query must wait until the pipeline has the current definitions of the database views
// that it follows. That applies if tridentd.read_after is now, and the transaction has no snapshot yet. A wait that
// finds all views current serves all messages that had arrived before it.
func (s *session) awaitsViews() bool {
	return s.settings.readAfter.now && s.tx.view == nil && s.viewsAwaited != s.arrivals.bytes.Load()
}

// awaitViews waits for the current definitions of the views that a command reads, if awaitsViews is true. Unlike
// awaitWrites, it must run before the query is bound. c is nil for a statement that only returns a txid.
func (s *session) awaitViews(ctx context.Context, c *command) error {
	if !s.awaitsViews() {
		return nil
	}
	return s.checkViews(ctx, c)
}

// checkViews is awaitViews, whatever the session has waited for before.
func (s *session) checkViews(ctx context.Context, c *command) error {
	ctx, cancel := s.limitReadAfter(ctx)
	defer cancel()
	arrived := s.arrivals.bytes.Load()
	allCurrent := true
	checked, err := s.server.pipeline.AwaitViews(ctx, func(outdated []string) []string {
		allCurrent = false
		if c == nil || s.tx.readsOneTxid() { // later statements may read any view at this txid, and do not wait
			return outdated
		}
		return s.readBy(c, outdated)
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	s.checkedImport = checked
	if allCurrent {
		s.viewsAwaited = arrived
	}
	return nil
}

// isChecked reports whether a view has the definitions that tridentd.read_after has waited for.
func (s *session) isChecked(v *view) bool {
	if !s.settings.readAfter.now || s.checkedImport == nil {
		return true
	}
	return s.checkedImport.Equal(v.engine.Answers().Plan().Import())
}

// recheck repeats the wait and advances a view that nothing has read yet, until isChecked is true for it.
func (s *session) recheck(ctx context.Context, c *command, v *view) error {
	for !s.isChecked(v) {
		s.viewsAwaited = -1
		if err := s.checkViews(ctx, c); err != nil {
			return err
		}
		if err := s.awaitWrites(ctx, c); err != nil {
			return err
		}
		if err := s.moveToLatest(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// findsNewView looks for new views if a command has failed for an unknown name. It reports whether to try again.
func (s *session) findsNewView(ctx context.Context, c *command, err error) (found bool) {
	if err == nil || s.tx.view != nil || s.settings.readAfter.now || explain(err).code != pgerror.UndefinedTable {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, _ = s.server.pipeline.AwaitViews(ctx, func(outdated []string) []string { // the next try says what is still missing
		return s.readBy(c, outdated)
	})
	return true
}

// readBy returns those of some relations that a command may read, in any schema of the search path.
func (s *session) readBy(c *command, relations []string) (read []string) {
	syntax := c.query()
	if c.plan != nil {
		syntax = c.plan.Syntax()
	}
	parse.Walk(syntax, func(n *ast.Node) bool {
		if v := n.GetRangeVar(); v != nil {
			read = append(read, namedBy(v, relations)...)
		}
		if call := n.GetFuncCall(); invokes(n, lookups) || call != nil && s.isDeclaredFunction(call) { // it may use any of them
			read = append(read, relations...)
		}
		if usesImportedType(n) && slices.Contains(relations, query.OtherDefinitions) {
			read = append(read, query.OtherDefinitions)
		}
		return true
	})
	return read
}

// usesImportedType reports whether a node may name or describe a type that comes from the database.
func usesImportedType(n *ast.Node) bool {
	if invokes(n, typeLookups) || slices.Contains(typeListings, n.GetRangeVar().GetRelname()) {
		return true
	}
	name := parse.Names(n.GetTypeCast().GetTypeName().GetNames())
	if len(name) == 0 || name[0] == "pg_catalog" {
		return false
	}
	_, isBuiltIn := sqltype.BuiltIn(name[0])
	return len(name) > 1 || !isBuiltIn
}

// invokes reports whether a node is a call or a cast with one of some names.
func invokes(n *ast.Node, names []string) bool {
	name := parse.Names(slices.Concat(n.GetFuncCall().GetFuncname(), n.GetTypeCast().GetTypeName().GetNames()))
	return len(name) > 0 && slices.Contains(names, name[len(name)-1])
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
