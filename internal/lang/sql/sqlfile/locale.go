package sqlfile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// localeSetters has the settings of PostgreSQL that a file can change.
var localeSetters = map[string]func(sqlfunc.Locale, string) (sqlfunc.Locale, error){
	"timezone":   sqlfunc.Locale.WithZone,
	"lc_ctype":   sqlfunc.Locale.WithCtype,
	"lc_collate": sqlfunc.Locale.WithCollate,

	"datestyle":          onlyStyle("ISO"),
	"intervalstyle":      onlyStyle("postgres"),
	"bytea_output":       onlyStyle("hex"),
	"extra_float_digits": onlyStyle("1"),
}

// onlyStyle is the setter of a setting that has one supported value. A file sets it to confirm that it wants that style,
// whatever its database has.
func onlyStyle(supported string) func(sqlfunc.Locale, string) (sqlfunc.Locale, error) {
	return func(l sqlfunc.Locale, style string) (sqlfunc.Locale, error) {
		if !strings.EqualFold(style, supported) {
			return l, fmt.Errorf("only '%s' is supported; for another format, use to_char or encode in the query", supported)
		}
		return l, nil
	}
}

// readLocale reads the SET statements of localeSetters. They hold for the whole file, wherever they stand.
func (r *reader) readLocale() {
	r.LocaleLines = map[string]int{}
	// The source of a database compares its case rules with those of C, and has the file name any others.
	r.Locale.Unicode = !r.readsDatabase()
	for _, statement := range r.Statements {
		s := statement.Stmt.GetVariableSetStmt()
		name, at := strings.ToLower(s.GetName()), r.skipBlank(int(statement.StmtLocation))
		set := localeSetters[name]
		if set == nil {
			continue
		}
		if line, repeated := r.LocaleLines[name]; repeated {
			r.errorf(at, "remove one of them; it holds for the whole file", "%s is given twice; the first is in line %d", name, line)
			continue
		}
		r.LocaleLines[name], _ = r.Position(at)
		value, ok := localeValue(name, s.Args)
		if !ok {
			r.errorf(at, "as in SET timezone = 'Europe/Paris' or SET lc_ctype = 'C.UTF-8'", "%s needs one name", name)
			continue
		}
		written := s.Args[0].GetAConst()
		var err error
		r.Locale, err = set(r.Locale, value)
		if m, ok := errors.AsType[*sqlfunc.Mistake](err); ok {
			r.errorf(int(written.Location), m.Hint, "%s", m.Msg)
		} else if err != nil {
			r.errorf(int(written.Location), "", "%v", err)
		}
	}
}

// readsDatabase reports whether the file copies tables from PostgreSQL. It is valid before the first pass.
func (r *reader) readsDatabase() bool {
	written := map[string]bool{}
	for _, s := range r.Statements {
		if insert := s.Stmt.GetInsertStmt(); insert != nil {
			written[insert.Relation.Relname] = true
		}
	}
	isCopied := func(s *ast.RawStmt) bool {
		table := s.Stmt.GetCreateStmt()
		return table != nil && optionOf(s.Stmt, "connector") == "postgres" && !written[table.Relation.Relname]
	}
	return r.Merged != nil || slices.ContainsFunc(r.Statements, isCopied)
}

// localeValue returns the value of a SET as text. Only extra_float_digits can be written as a number.
func localeValue(name string, args []*ast.Node) (string, bool) {
	if len(args) != 1 {
		return "", false
	}
	written := args[0].GetAConst()
	if number := written.GetIval(); number != nil && name == "extra_float_digits" {
		return strconv.Itoa(int(number.Ival)), true
	}
	return written.GetSval().GetSval(), written.GetSval() != nil
}
