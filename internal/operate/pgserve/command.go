package pgserve

import (
	"context"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
)

// command is a statement that has been parsed. If the engine knows its text already, it has only a plan.
type command struct {
	file *parse.File
	node *ast.Node
	// given has the types of the parameters that the client has declared. A zero Type is left to inference.
	given []sqlfunc.Type
	plan  *adhoc.Prepared // of its query; nil until it is needed
}

// size estimates the memory of the syntax tree and the plan. It takes nil.
func (c *command) size() int64 {
	switch {
	case c == nil:
		return 0
	case c.plan != nil:
		return c.plan.Size
	case c.file != nil:
		return c.file.Size()
	}
	return 0
}

// commandsOf returns the statements of a text.
func (s *session) commandsOf(ctx context.Context, text string, given []sqlfunc.Type) ([]*command, error) {
	plan := s.cachedPlan(text, given)
	if plan != nil && s.awaitsViews() {
		if err := s.awaitViews(ctx, &command{plan: plan}); err != nil {
			return nil, err
		}
		plan = s.cachedPlan(text, given)
	}
	if plan != nil {
		return []*command{{given: given, plan: plan}}, nil
	}
	if err := adhoc.ReserveSyntax(ctx, &s.message, text); err != nil {
		return nil, err
	}
	file, mistakes := parse.Verbatim("query", text)
	if len(mistakes) > 0 {
		return nil, locate(mistakes[0], text)
	}
	var all []*command
	for _, raw := range file.Statements {
		all = append(all, &command{file: file, node: raw.Stmt, given: given})
	}
	return all, nil
}

// cachedPlan returns the plan of a text that is one query, if the engine has it.
func (s *session) cachedPlan(text string, given []sqlfunc.Type) *adhoc.Prepared {
	v, err := s.peek()
	if err != nil {
		return nil
	}
	defer v.release()
	return v.engine.Cached(v.snap, text, given, s.environment(v))
}

// query returns the query that a command runs, or nil if it has none.
func (c *command) query() *ast.Node {
	switch n := c.node.GetNode().(type) {
	case *ast.Node_SelectStmt, *ast.Node_ExplainStmt:
		return c.node
	case *ast.Node_DeclareCursorStmt:
		return n.DeclareCursorStmt.Query
	case *ast.Node_CopyStmt:
		return copiedQuery(n.CopyStmt)
	}
	return nil
}

// isQuery reports whether the command returns the rows of its plan.
func (c *command) isQuery() bool { return c.node == nil || c.query() == c.node }

// prepare gives a command its plan, if it has a query.
func (s *session) prepare(ctx context.Context, c *command, v *view) (err error) {
	query := c.query()
	if c.plan != nil || query == nil {
		return nil
	}
	if writes(query) {
		return readOnly(c.verb())
	}
	c.plan, err = v.engine.Prepare(ctx, v.snap, c.file, query, c.given, s.environment(v))
	return err
}

// writes reports whether a statement in the place of a query would change or lock rows.
func writes(query *ast.Node) bool {
	if explained := query.GetExplainStmt(); explained != nil {
		query = explained.Query
	}
	stmt := query.GetSelectStmt()
	if stmt == nil || stmt.IntoClause != nil || len(stmt.LockingClause) > 0 {
		return true
	}
	return slices.ContainsFunc(stmt.GetWithClause().GetCtes(), func(n *ast.Node) bool {
		return writes(n.GetCommonTableExpr().GetCtequery())
	})
}

func readOnly(verb string) error {
	hint := "rows come from the pipeline's sources; to add or change a view, edit its file and run tridentd reload"
	return failure(pgerror.ReadOnlyTransaction, "cannot execute this %s: the server is read-only", verb).withHint(hint)
}

// source returns the text of a command that has been parsed.
func (c *command) source() string {
	for _, raw := range c.file.Statements {
		if raw.Stmt == c.node || raw.Stmt.GetPrepareStmt().GetQuery() == c.node {
			return c.file.Text[raw.StmtLocation : raw.StmtLocation+raw.StmtLen]
		}
	}
	return c.file.Text
}

// verb returns the first word of a command, for messages.
func (c *command) verb() string {
	text := strings.TrimLeft(c.source(), "( \t\r\n")
	end := strings.IndexFunc(text+" ", func(r rune) bool { return r|0x20 < 'a' || r|0x20 > 'z' })
	return strings.ToUpper(text[:end])
}

// mayRun refuses all but the end of a transaction that has failed.
func (s *session) mayRun(c *command) error {
	ends := []ast.TransactionStmtKind{
		ast.TransactionStmtKind_TRANS_STMT_COMMIT, ast.TransactionStmtKind_TRANS_STMT_ROLLBACK,
		ast.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO,
	}
	if s.tx.failed && !slices.Contains(ends, c.node.GetTransactionStmt().GetKind()) {
		return errFailedTransaction
	}
	return nil
}

var errFailedTransaction = failure(pgerror.InFailedTransaction,
	"current transaction is aborted, commands ignored until end of transaction block")

// utility runs a command that returns no rows, and returns its tag.
func (s *session) utility(ctx context.Context, p *portal) (tag string, err error) {
	switch n := p.node.Node.(type) {
	case *ast.Node_TransactionStmt:
		return s.transactionCommand(n.TransactionStmt)
	case *ast.Node_VariableSetStmt:
		return s.set(n.VariableSetStmt)
	case *ast.Node_DiscardStmt:
		return s.discard(n.DiscardStmt)
	case *ast.Node_DeclareCursorStmt:
		return "DECLARE CURSOR", s.declare(ctx, p, n.DeclareCursorStmt)
	case *ast.Node_FetchStmt:
		return s.move(ctx, n.FetchStmt)
	case *ast.Node_ClosePortalStmt:
		return s.closeCursor(n.ClosePortalStmt.Portalname, p)
	case *ast.Node_CopyStmt:
		return s.copyOut(ctx, p, n.CopyStmt)
	case *ast.Node_PrepareStmt:
		return "PREPARE", s.prepareCommand(ctx, p.command, n.PrepareStmt)
	case *ast.Node_DeallocateStmt:
		return s.deallocate(n.DeallocateStmt)
	case *ast.Node_RefreshMatViewStmt:
		return "REFRESH MATERIALIZED VIEW", s.refresh(ctx, n.RefreshMatViewStmt)
	case *ast.Node_UnlistenStmt: // no session listens
		return "UNLISTEN", nil
	case *ast.Node_ListenStmt, *ast.Node_NotifyStmt:
		return "", failure(pgerror.FeatureNotSupported, "%s is not supported", p.verb()).
			withHint("follow a view with the route /api/v1/states/NAME/changes")
	case *ast.Node_DoStmt, *ast.Node_CallStmt, *ast.Node_LoadStmt, *ast.Node_LockStmt, *ast.Node_ConstraintsSetStmt:
		return "", failure(pgerror.FeatureNotSupported, "%s is not supported", p.verb())
	}
	return "", readOnly(p.verb())
}

func (s *session) discard(n *ast.DiscardStmt) (tag string, err error) {
	tag = "DISCARD " + strings.TrimPrefix(n.Target.String(), "DISCARD_")
	if n.Target != ast.DiscardMode_DISCARD_ALL { // there are no sequences and temporary tables, and plans are never stale
		return tag, nil
	}
	if s.tx.explicit {
		return "", failure(pgerror.ActiveTransaction, "DISCARD ALL cannot run inside a transaction block")
	}
	s.dropPortals(func(p *portal) bool { return p.isCursor })
	s.dropNamedStatements()
	s.settings, s.tx.kept = s.defaults, s.defaults
	return tag, nil
}
