// Package adhoc adds ad hoc queries in SQL to a program that has its pipelines in Go:
//
//	import _ "github.com/tridentd/tridentd/adhoc"
//
// The command query --sql of package cli, the route /api/v1/sql and the console's SQL page then work, and the command
// run serves PostgreSQL's clients (--pg-listen). The import links PostgreSQL's grammar, which makes the program some
// megabytes larger. Package daemon always has it.
package adhoc

import (
	"net"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgserve"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

func init() { query.RegisterSQL(support{}) }

// support implements query.SQLSupport.
type support struct{}

func (support) NewSQL(a *query.Answers, o query.SQLOptions) query.SQL { return adhoc.New(a, o) }

func (support) NewTexts(t *query.Table) query.Texts { return adhoc.NewTexts(t) }

func (support) TextOf(v value.Value, t sqltype.Type, zone string) string {
	return adhoc.TextOf(v, t, zone)
}

func (support) Serve(l net.Listener, cfg pgport.Config, p query.Pipeline) pgport.Server {
	return pgserve.Serve(l, cfg, p)
}
