package sqlfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// SELECT set_config('search_path', …) is skipped, because applying it would rename the tables and views of existing
// stores. If it would change the path, a second reader applies it, and a query is refused if its names refer to other
// declarations there. The call in a dump changes nothing, and causes no second reading.

// setConfigOf returns the parameter and the value if a statement is a call of set_config.
func setConfigOf(n *ast.Node) (name string, value *ast.Node) {
	if dumpCall(n) != "set_config" {
		return "", nil
	}
	args := n.GetSelectStmt().TargetList[0].GetResTarget().Val.GetFuncCall().Args
	if len(args) < 2 {
		return "", nil
	}
	parse.Walk(args[0], func(part *ast.Node) bool {
		name += part.GetAConst().GetSval().GetSval()
		return true
	})
	return strings.ToLower(name), args[1]
}

// setConfig takes a SELECT or a DO block in either pass.
func (r *reader) setConfig(n *ast.Node) {
	for _, call := range setConfigsIn(n.GetDoStmt()) {
		r.setConfig(call)
	}
	name, value := setConfigOf(n)
	if name != searchPath {
		return
	}
	path := r.pathIn(value)
	if r.appliesSetConfig {
		r.binder.SearchPath = path
	} else if !slices.Equal(path, r.binder.SearchPath) {
		r.skipsPath = true
	}
}

// performedSetConfig matches a call in a block whose effect outlasts the transaction.
var performedSetConfig = regexp.MustCompile(`(?i)\bPERFORM\s+((?:pg_catalog\.)?set_config\s*\([^;]*,\s*false\s*\))\s*;`)

// setConfigsIn returns those calls of a DO block as statements, whatever conditions they are under.
func setConfigsIn(block *ast.DoStmt) (all []*ast.Node) {
	for _, arg := range block.GetArgs() {
		body := parse.WithoutComments(arg.GetDefElem().GetArg().GetString_().GetSval())
		for _, m := range performedSetConfig.FindAllStringSubmatch(body, -1) {
			if f, errs := parse.Verbatim("", "SELECT "+m[1]); len(errs) == 0 {
				all = append(all, f.Statements[0].Stmt)
			}
		}
	}
	return all
}

// pathIn returns the search path that an expression builds from strings and from the current path.
func (r *reader) pathIn(value *ast.Node) []string {
	var schemas []string
	for item := range strings.SplitSeq(r.pathText(value), ",") { // an unknown part leaves an empty item
		listed, _ := parse.SplitIdentifiers(item, ',') // PostgreSQL refuses a malformed list
		schemas = append(schemas, listed...)
	}
	return pathOfSchemas(schemas)
}

// pathText concatenates the strings in an expression.
func (r *reader) pathText(value *ast.Node) (text string) {
	parse.Walk(value, func(n *ast.Node) bool {
		if call := n.GetFuncCall(); len(call.GetArgs()) > 0 {
			text += r.pathTextOfCall(call)
			return false
		}
		text += n.GetAConst().GetSval().GetSval()
		return true
	})
	return text
}

var formatPlaceholder = regexp.MustCompile(`%[sI]`)

func (r *reader) pathTextOfCall(call *ast.FuncCall) string {
	var args []string
	for _, arg := range call.Args {
		args = append(args, r.pathText(arg))
	}
	switch sqlexpr.FuncName(call) {
	case "current_setting":
		var path []string
		for _, schema := range r.binder.SearchPath {
			path = append(path, parse.Identifier(schema))
		}
		return strings.Join(append(path, relname.Public), ",")
	case "quote_ident":
		return parse.Identifier(args[0])
	case "concat":
		return strings.Join(args, "")
	case "format":
		next := 0
		return formatPlaceholder.ReplaceAllStringFunc(args[0], func(placeholder string) string {
			next++
			switch {
			case next >= len(args):
				return ""
			case placeholder == "%I":
				return parse.Identifier(args[next])
			}
			return args[next]
		})
	}
	return strings.Join(args, ",")
}

// refuseSetConfig reports a skipped statement that sets the time zone or another part of the locale.
func (r *reader) refuseSetConfig(n *ast.Node, at int) {
	if name, _ := setConfigOf(n); localeSetters[name] != nil {
		r.errorf(at, "write SET "+name+" = … instead, or remove the statement", "set_config cannot change %s", name)
	}
}

// compareMeaning records the meaning of a query in the reader that applies set_config. In the other reader, it returns
// the mistake if the meaning differs.
func (r *reader) compareMeaning(rel *sqlquery.Relation, d Definition) *parse.Error {
	switch {
	case r.appliesSetConfig:
		r.meanings[rel.At] = append(r.meanings[rel.At], r.meaningOf(d)) // replacing a view binds its readers again
	case r.skipsPath && !slices.Contains(r.meanings[rel.At], r.meaningOf(d)):
		return &parse.Error{
			Code: pgerror.FeatureNotSupported, Offset: rel.At,
			Msg:  "set_config('search_path', …) changes the meaning of a name that " + rel.Name + " uses, which is not supported",
			Hint: "write SET search_path = … instead, or write the names with their schemas",
		}
	}
	return nil
}

// meaningOf describes the declarations that a query uses. It identifies them by their offsets, because the search path
// also decides the names that they get.
func (r *reader) meaningOf(d Definition) string {
	var text strings.Builder
	for _, f := range d.Calls {
		fmt.Fprintln(&text, "function", f.CreatedAt)
	}
	r.describeUses(&text, d.Uses)
	return text.String()
}

func (r *reader) describeUses(text *strings.Builder, uses *sqlexpr.Uses) {
	for _, use := range uses.Relations {
		if rel := r.declared(use.Name.String()); rel != nil {
			r.describeRelation(text, rel, use)
		}
	}
	for _, use := range uses.Types {
		if d := r.types[use.Name]; d != nil {
			fmt.Fprintln(text, "type", d.At, r.describeType(d.Type))
		}
	}
	for _, call := range uses.Calls {
		fmt.Fprintln(text, "call", call.DeclaredAt)
		r.describeUses(text, &call.Body)
	}
}

func (r *reader) describeRelation(text *strings.Builder, rel *sqlquery.Relation, use *sqlexpr.RelationUse) {
	fmt.Fprintln(text, "relation", rel.At)
	if t := r.tableOf[rel]; t != nil && readsNamesake(t) {
		fmt.Fprintln(text, "of the database", t.Name)
	}
	for _, c := range rel.Columns {
		if use.WholeRow || slices.Contains(use.Columns, c.Name) {
			fmt.Fprintln(text, "column", r.describeType(c.Type))
		}
	}
}

// readsNamesake reports whether the name of a table decides which table of a database it reads.
func readsNamesake(t *Table) bool {
	isPostgres := func(o Option) bool { return o.Name() == "connector" && o.Values[0].Text == "postgres" }
	namesTable := func(o Option) bool { return o.Name() == "table" }
	return slices.ContainsFunc(t.Options, isPostgres) && !slices.ContainsFunc(t.Options, namesTable)
}

func (r *reader) describeType(t sqltype.Type) string {
	if element := t.Elem(); element.IsEnum() || element.IsOpaque() {
		name, _ := relname.Parse(element.Name())
		if d := r.types[name]; d != nil {
			return fmt.Sprint(name.Name, d.At, t.Array)
		}
	}
	return t.String()
}
