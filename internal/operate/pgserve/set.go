package pgserve

import (
	"context"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgcatalog"
)

// This file has SET, RESET and SHOW.

// assignment changes a setting. A local one lasts until the transaction ends.
type assignment struct {
	name, value string
	local       bool
}

func (s *session) assign(a assignment) error {
	if canonicalName(a.name) == "transaction_isolation" {
		return s.setIsolation(a.value)
	}
	changed, err := s.settings.with(a.name, a.value)
	if err != nil {
		return err
	}
	if !a.local {
		kept, err := s.tx.kept.with(a.name, a.value)
		if err != nil {
			return err
		}
		s.tx.kept = kept
	}
	s.settings = changed
	return nil
}

// set runs SET and RESET.
func (s *session) set(n *ast.VariableSetStmt) (tag string, err error) {
	if (n.IsLocal || n.Name == "TRANSACTION") && !s.tx.explicit && !s.tx.several {
		s.warn(failure(pgerror.NoActiveTransaction,
			"SET LOCAL and SET TRANSACTION can only be used in transaction blocks"))
	}
	a := assignment{name: n.Name, local: n.IsLocal}
	switch n.Kind {
	case ast.VariableSetKind_VAR_RESET_ALL:
		s.settings, s.tx.kept = s.defaults, s.defaults
		return "RESET", nil
	case ast.VariableSetKind_VAR_RESET:
		return "RESET", s.reset(a)
	case ast.VariableSetKind_VAR_SET_DEFAULT:
		return "SET", s.reset(a)
	case ast.VariableSetKind_VAR_SET_MULTI:
		a.name, a.value = "transaction_isolation", isolationIn(n.Args)
		switch {
		case n.Name == "TRANSACTION SNAPSHOT":
			return "", failure(pgerror.FeatureNotSupported, "SET TRANSACTION SNAPSHOT is not supported")
		case a.value == "":
			return "SET", nil
		case n.Name != "TRANSACTION":
			a.name = "default_transaction_isolation"
		}
	case ast.VariableSetKind_VAR_SET_CURRENT:
		a.value, err = s.show(n.Name)
	default:
		a.value, err = settingText(n)
	}
	if err != nil {
		return "", err
	}
	return "SET", s.assign(a)
}

func (s *session) reset(a assignment) error {
	switch canonicalName(a.name) {
	case "session_authorization":
		return nil
	case "transaction_isolation":
		a.value = s.settings.isolation
	default:
		a.value, _ = s.defaults.get(a.name) // assign reports an unknown name, and empties a custom setting
	}
	return s.assign(a)
}

// settingText returns the values of SET as one text.
func settingText(n *ast.VariableSetStmt) (string, error) {
	var parts []string
	for _, arg := range n.Args {
		c := arg.GetAConst()
		offset := arg.GetTypeCast().GetArg().GetAConst().GetSval().GetSval() // as in INTERVAL '+02:00' HOUR TO MINUTE
		switch {
		case c.GetSval() != nil && canonicalName(n.Name) == "search_path":
			parts = append(parts, pgcatalog.QuoteIdent(c.GetSval().Sval))
		case c.GetSval() != nil:
			parts = append(parts, c.GetSval().Sval)
		case c.GetIval() != nil:
			parts = append(parts, strconv.Itoa(int(c.GetIval().Ival)))
		case c.GetFval() != nil:
			parts = append(parts, c.GetFval().Fval)
		case n.Name == "timezone" && offset != "":
			parts = append(parts, "INTERVAL '"+offset+"'")
		default:
			return "", failure(pgerror.FeatureNotSupported, "SET %s takes only names, numbers and strings", n.Name)
		}
	}
	return strings.Join(parts, ", "), nil
}

func shownColumns(name string) []adhoc.Column {
	if name == "all" {
		return []adhoc.Column{{Name: "name", Type: sqlfunc.Text}, {Name: "setting", Type: sqlfunc.Text}, {Name: "description", Type: sqlfunc.Text}}
	}
	return []adhoc.Column{{Name: canonicalName(name), Type: sqlfunc.Text}}
}

func (s *session) beginShow(ctx context.Context, p *portal, name string) error {
	if canonicalName(name) == "tridentd.txid" {
		v, err := s.look(ctx, nil)
		if err != nil {
			return err
		}
		v.release()
	}
	rows := new(listedRows)
	if name == "all" {
		for _, pair := range (catalogSession{s}).Settings() {
			rows.rows = append(rows.rows, []value.Value{value.StringOf(pair[0]), value.StringOf(pair[1]), value.StringOf("")})
		}
	} else {
		text, err := s.show(name)
		if err != nil {
			return err
		}
		rows.rows = [][]value.Value{{value.StringOf(text)}}
	}
	p.rows, p.tag = rows, "SHOW"
	return s.announce(p, shownColumns(name), nil)
}

// reportSettings sends the settings that clients follow, if they have changed since the last call.
func (s *session) reportSettings() {
	s.reportRole()
	if s.reported == s.settings {
		return
	}
	for _, p := range parameters {
		if p.reported && (s.reported == nil || s.reported.valueOf(&p) != s.settings.valueOf(&p)) {
			text, _ := s.show(p.name) // it exists
			s.send(&pgproto3.ParameterStatus{Name: p.name, Value: text})
		}
	}
	s.reported = s.settings
}
