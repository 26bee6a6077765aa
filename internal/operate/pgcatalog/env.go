package pgcatalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
)

// Session is what queries can know of their session and its server. Its methods are called while a query runs.
type Session interface {
	Setting(name string) (string, error)
	// Settings returns the name and the value of each.
	Settings() [][2]string
	// SetConfig changes a setting, or resets it if value is nil. It returns the new value.
	SetConfig(name string, value *string, local bool) (string, error)
	// StatementTime returns when the client's current message arrived.
	StatementTime() time.Time
	Sessions() []pgport.Session
	// Sleep waits, unless the query is cancelled.
	Sleep(time.Duration) error
}

// Options are the settings of a session that the binding of a query depends on.
type Options struct {
	Path         []string // search_path
	Locale       sqlfunc.Locale
	ISOIntervals bool
}

// Equal reports whether two Options are the same.
func (o Options) Equal(other Options) bool {
	return o.Locale == other.Locale && o.ISOIntervals == other.ISOIntervals && slices.Equal(o.Path, other.Path)
}

// env is the catalog with one session.
type env struct {
	scope
	client  pgport.Client
	options Options
	session Session
}

// Env returns what a session adds to the binding of its queries.
func (c *Catalog) Env(client pgport.Client, o Options, session Session) *adhoc.Env {
	e := &env{scope{c, client.User, o.Path}, client, o, session}
	schemas := e.path(true)
	result := &adhoc.Env{
		Key: fmt.Sprintf("%q %v %t", schemas, o.Locale, o.ISOIntervals),
		Configure: func(b *sqlexpr.Binder) (volatile func() bool) {
			x := &extension{env: e}
			b.SearchPath = schemas
			b.Locale = o.Locale
			b.Extension = x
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
