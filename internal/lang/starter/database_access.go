package starter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// A pipeline reads all rows of its tables, so it must not serve a view that PostgreSQL would refuse or restrict. This
// file checks what the binder has resolved, with the roles that PostgreSQL uses:
//
//   - A view reads its relations as its owner, or as the current user if it is security_invoker.
//   - A function is called by the current user, also from a view. Its body runs as that user too.
//   - A SECURITY DEFINER function and the refresh of a materialized view make their owner the current user.
//
// The first current user is the reader, whom the database does not know. The reader gets the privileges of the view's
// owner, but is exempt from no policy.

// accessCheck checks the views of a bound file. Its methods return the cause of a refusal, or "".
type accessCheck struct {
	*databaseFile
	file    *sqlfile.File
	byName  map[relname.Name]*declaredView
	checked map[viewRead]string
}

// user is a role whose privileges apply.
type user struct {
	role     uint32
	isReader bool
}

// session is what a query inherits from the views and functions that lead to it.
type session struct {
	current user
	// path is the search path that the nearest function has set, as SQL, and boundPath is the same for the binder. Both
	// are zero if no function has set one.
	path      string
	boundPath *[]string
}

type viewRead struct {
	view *declaredView
	in   session
}

// checkAccess sets the denial of each moved view. file declares those views.
func (f *databaseFile) checkAccess(file *sqlfile.File) {
	c := &accessCheck{f, file, map[relname.Name]*declaredView{}, map[viewRead]string{}}
	for _, v := range f.views {
		c.byName[v.Name] = v
	}
	for _, v := range f.moved {
		v.denial = c.view(v, session{current: user{role: v.Owner, isReader: true}})
	}
}

func (c *accessCheck) view(v *declaredView, s session) string {
	key := viewRead{v, s}
	if cause, known := c.checked[key]; known {
		return cause
	}
	reads := user{role: v.Owner}
	who := "its owner"
	switch {
	case v.Materialized:
		s.current = reads
	case v.SecurityInvoker:
		reads = s.current
		who = "it is security_invoker, and its reader"
	}
	c.checked[key] = c.query(c.file.Definitions[v.String()].Uses, s, reads, who)
	return c.checked[key]
}

// query checks the query of a view or the body of a function. reads is the user who reads its relations, and who
// describes that user.
func (c *accessCheck) query(uses *sqlexpr.Uses, s session, reads user, who string) string {
	for _, use := range uses.Relations {
		if cause := c.relation(use, s, reads, who); cause != "" {
			return cause
		}
	}
	for _, use := range uses.Calls {
		if cause := c.call(use, s); cause != "" {
			return cause
		}
	}
	for _, use := range uses.Types {
		if cause := c.lookup(use, s, c.hasType); cause != "" {
			return cause
		}
	}
	return ""
}

func (c *accessCheck) relation(use *sqlexpr.RelationUse, s session, reads user, who string) string {
	if cause := c.lookup(use.Resolved, s, c.hasRelation); cause != "" {
		return cause
	}
	if cause := c.selection(use, reads); cause != "" {
		return cause
	}
	if v := c.byName[use.Name]; v != nil {
		return within("it reads the view", use.Name, c.view(v, s))
	}
	t := c.table(use.Name)
	isExempt := !reads.isReader && slices.Contains(t.Exempt, reads.role)
	if !t.HasPolicies || isExempt || c.IgnoreRowSecurity && !c.isImport {
		return ""
	}
	remedy := "pass --ignore-row-security"
	if c.isImport {
		remedy = "declare it in the file, and that table with ignore_row_security = true"
	}
	return fmt.Sprintf("%s is subject to the row-level security of %s, but here the view would have all rows; "+
		"to take it anyway, %s", who, t.Name, remedy)
}

// selection checks the privilege SELECT.
func (c *accessCheck) selection(use *sqlexpr.RelationUse, u user) string {
	grant := c.Schema.Roles[u.role].Grant(use.Name)
	if grant == nil {
		return c.lacks(u, "SELECT", use.Name.String())
	}
	for _, column := range grant.Except {
		if use.WholeRow || slices.Contains(use.Columns, column) {
			return c.lacks(u, "SELECT", use.Name.String()+"."+column)
		}
	}
	return ""
}

func (c *accessCheck) call(use *sqlexpr.RoutineUse, s session) string {
	at := slices.IndexFunc(c.Schema.Functions, func(f *pgsource.SchemaFunction) bool {
		return f.Name == use.Name &&
			strings.HasPrefix(c.file.Text[use.DeclaredAt:], parse.EscapeCarriageReturns(f.Statement+";"))
	})
	if at < 0 {
		return fmt.Sprintf("it calls %s, whose privileges are not known", use.Name)
	}
	f := c.Schema.Functions[at]
	if cause := c.overloadedLookup(use.Resolved, s, c.hasFunction); cause != "" {
		return cause
	}
	if c.isImport && !slices.Contains(c.Schema.Roles[s.current.role].Functions, f.OID) {
		return c.lacks(s.current, "EXECUTE", "the function "+f.String())
	}
	who := "its caller"
	if f.Definer != 0 {
		s.current = user{role: f.Definer}
		who = "its owner"
	}
	if use.OwnPath != nil {
		s.path = f.SearchPath
		s.boundPath = use.OwnPath
	}
	return within("it calls", f.Name, c.query(&use.Body, s, s.current, who))
}

// lacks returns the cause for a missing privilege. That is no obstacle to a file, which its user reviews.
func (c *accessCheck) lacks(u user, privilege, object string) string {
	if !c.isImport {
		return ""
	}
	return fmt.Sprintf("the role %s has no permission for %s; grant it %s", c.Schema.Roles[u.role].Name, object, privilege)
}

// within says in which view or function a cause has been found, unless it is empty.
func within(verb string, name relname.Name, cause string) string {
	if cause == "" {
		return ""
	}
	return fmt.Sprintf("%s %s: %s", verb, name, cause)
}
