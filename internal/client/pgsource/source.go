package pgsource

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Database is a receiver.Server.
type Database struct {
	// URL and PasswordFile are as for sqldb.OpenPostgres.
	URL, PasswordFile string
	// Connection distinguishes the databases of a pipeline that reads several. It is empty for the default one.
	Connection string
	// Publication names a publication that an administrator maintains. If it is empty, the receiver creates its own.
	Publication string
	// Resync says that tables whose changes may have been missed are copied again. Otherwise the run stops.
	Resync bool
	// Follow says that the database owns the schema: see schema_changes.go. Unless StopOnGap is set, it implies Resync for
	// as long as the server is certainly the same.
	Follow, StopOnGap bool
	// Poll is the interval between two checks of the catalog. Zero means DefaultPoll. A position that no batch has
	// recorded is saved at most at every second check.
	Poll time.Duration
	// These set the fields of receiver.Table with the like names. The tables of one connection may differ in them.
	IgnoreRowSecurity, CompareAsText, IgnoreChildren bool
}

// DefaultPoll is the default of Database.Poll.
const DefaultPoll = 5 * time.Second

// Name implements receiver.Server.
func (d Database) Name() string { return strings.TrimSpace("postgres " + d.Connection) }

// Same implements receiver.Server.
func (d Database) Same(other receiver.Server) bool {
	o, ok := other.(Database)
	o.IgnoreRowSecurity = d.IgnoreRowSecurity
	o.CompareAsText = d.CompareAsText
	o.IgnoreChildren = d.IgnoreChildren
	return ok && o == d
}

// NewReceiver implements receiver.Server.
func (d Database) NewReceiver(env receiver.Env, tables []receiver.Table) receiver.Receiver {
	if len(tables) == 0 {
		return idleReceiver{d.newReceiver(env, nil)}
	}
	return d.newReceiver(env, tables)
}

func (d Database) newReceiver(env receiver.Env, tables []receiver.Table) *Receiver {
	d.Poll = cmp.Or(max(d.Poll, 0), DefaultPoll)
	return &Receiver{
		db: d, env: env, tables: tables, originals: tables, syncs: newSyncs(), warned: map[string]bool{},
		adopting: map[string][]receiver.Adoption{}, copyFaults: map[string]copyFault{},
	}
}

// Source returns the source of a table. Its name is written as for relname.Parse, and its schema defaults to public.
func (d Database) Source(table string) receiver.Source {
	_, errURL := sqldb.ParsePostgres(d.URL, d.PasswordFile)
	qualified, errName := Qualified(table)
	return source{db: d, table: qualified, err: cmp.Or(errURL, errName)}
}

// IsTable reports whether a table of d, by its Qualified name, is the one that a sink names with a URL. It does no I/O,
// and so does not recognize another address of the server.
func (d Database) IsTable(qualified, url, table string) bool {
	own, errOwn := sqldb.ParsePostgres(d.URL, "")
	other, errOther := sqldb.ParsePostgres(url, "")
	name, _ := Qualified(table)
	return errOwn == nil && errOther == nil && name == qualified && sqldb.PostgresPlace(own) == sqldb.PostgresPlace(other)
}

// Qualified returns the name of a table with its schema, in one spelling for all ways to write it.
func Qualified(name string) (string, error) {
	n, ok := relname.Parse(name)
	if !ok {
		return "", refusal(fmt.Errorf("%q is not the name of a table", name), "write it as table or schema.table")
	}
	spell := func(part string) string {
		if strings.ContainsAny(part, `."`) {
			return sqldb.QuoteColumn(part)
		}
		return part
	}
	return spell(n.Schema) + "." + spell(n.Name), nil
}

type source struct {
	db    Database
	table string
	err   error
}

func (s source) Describe() string                    { return s.db.Name() + " table " + s.table }
func (s source) Received() (receiver.Server, string) { return s.db, s.table }
func (s source) Err() error                          { return s.err }

func (s source) Open(string, emitter.Framing, emitter.Env) (emitter.Emitter, error) {
	return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "open",
		errors.New(s.Describe()+" can be read only as a table of a running pipeline"), "in Go, read it with engine.Replicate")
}
