package pgcatalog

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgport"
)

// Session is what queries can know of their session and its server. Its methods are called while a query runs.
type Session interface {
	Setting(name string) (string, error)
	// Settings returns the name and the value of each.
	Settings() [][2]string
	// SetConfig is set_config. The change takes effect after the query.
	SetConfig(name, value string, local bool) (string, error)
	Sessions() []pgport.Session
	// Sleep waits, unless the query is cancelled.
	Sleep(time.Duration) error
}

// env is the catalog with one session.
type env struct {
	scope
	client  pgport.Client
	locale  sqlfunc.Locale
	session Session
}

// Env returns what a session adds to the binding of its queries. path is its search_path.
func (c *Catalog) Env(client pgport.Client, path []string, locale sqlfunc.Locale, session Session) *adhoc.Env {
	e := &env{scope{c, client.User, path}, client, locale, session}
	schemas := e.path(true)
	result := &adhoc.Env{
		Key: fmt.Sprintf("%q %v", schemas, locale),
		Configure: func(b *sqlexpr.Binder) (volatile func() bool) {
			x := &extension{env: e}
			b.SearchPath, b.Locale, b.Extension = schemas, locale, x
			return func() bool { return x.used }
		},
	}
	for _, r := range append([]*relation{keywords()}, relations()...) {
		result.Relations = append(result.Relations, &adhoc.Supplied{Relation: r.Relation, Rows: func() [][]value.Value {
			if compute := sharedRows[r.Name]; compute != nil {
				return c.cached(r, compute)
			}
			if compute := sessionRows[r.Name]; compute != nil {
				return r.values(compute(e))
			}
			return nil
		}})
	}
	return result
}
