package sqlstate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state"
)

// Store is a database that takes the rows of states: an engine.Outside. Its methods return changed copies.
type Store struct {
	cfg     sqlsink.Config
	expires bool
}

// Postgres is the database at a URL, postgres://user:password@host:port/database?sslmode=…, or a string of settings (host=… user=…).
func Postgres(url string) Store { return Store{cfg: sqlsink.Config{URL: url}} }

// SQLite is the database in a file, which is made if it isn't there. A relative path is relative to the pipeline's file where it has one, to the
// working directory otherwise.
func SQLite(path string) Store { return Store{cfg: sqlsink.Config{Path: path}} }

// Database is the one that a dialect opens.
func Database(d sqlsink.Dialect) Store { return Store{cfg: sqlsink.Config{Dialect: d}} }

// Table names the table, with its schema if it is in another than the user's own: schema.table. The default is the state's name.
func (s Store) Table(name string) Store { s.cfg.Table = name; return s }

// PasswordFile holds the password to PostgreSQL, and is read for each connection. A relative path is taken as SQLite's.
func (s Store) PasswordFile(path string) Store { s.cfg.PasswordFile = path; return s }

// Timeout bounds each step that needs the database's answer. The default is sqlsink.DefaultTimeout.
func (s Store) Timeout(d time.Duration) Store { s.cfg.Timeout = d; return s }

// DeleteExpired removes the rows of windows whose retention has ended. By default they stay in the table.
func (s Store) DeleteExpired() Store { s.expires = true; return s }

// Expires tells whether rows of windows whose retention has ended go.
func (s Store) Expires() bool { return s.expires }

// config returns the settings for a state.
func (s Store) config(pipeline, dir string, schema state.Schema) (sqlsink.Config, error) {
	cfg := s.cfg.In(dir)
	if cfg.Table == "" {
		cfg.Table = schema.Name
	}
	// The progress is the table's: a state that goes to another one, or comes back, must not find that of the last. It lies in the table's schema.
	cfg.Pipeline, cfg.Sink = pipeline, "state:"+schema.Name+":"+cfg.Table[strings.LastIndexByte(cfg.Table, '.')+1:]
	cfg.Make = slices.Concat(schema.Key, schema.Values)
	for _, c := range cfg.Make {
		cfg.Columns = append(cfg.Columns, c.Name)
	}
	cfg.Key = cfg.Columns[:len(schema.Key)]
	if len(cfg.Key) == 0 {
		return cfg, batch.NewError(batch.Permanent, batch.CodeConfiguration, "sql state", fmt.Errorf("state %s has no key, which a table needs", schema.Name), "group by a field")
	}
	return cfg, cfg.Validate()
}

// Describe names the table and its columns; the error says why a state's rows can't lie there. It contacts nobody.
func (s Store) Describe(schema state.Schema) (string, error) {
	cfg, err := s.config("", "", schema)
	return cfg.Describe(), err
}

// Open returns the table of one run. It contacts nobody.
func (s Store) Open(pipeline string, schema state.Schema, env emitter.Env) (sink.Table, error) {
	cfg, err := s.config(pipeline, env.Dir, schema)
	if err != nil {
		return nil, err
	}
	cfg.Logger = env.Logger
	k, err := sqlsink.New(cfg)
	if err != nil {
		return nil, err
	}
	return k, nil
}

// Check asks the database how it is.
func (s Store) Check(ctx context.Context, schema state.Schema, env doctor.Env) []doctor.Finding {
	cfg, err := s.config(env.Pipeline, env.Dir, schema)
	if err != nil {
		return []doctor.Finding{doctor.Of("state "+schema.Name, err)}
	}
	return sqlsink.Check(ctx, cfg)
}
