package sqlstate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state"
)

// Store is an engine.Outside that writes states to a SQL database. Its methods return modified copies.
type Store struct {
	sqlTable
	destination

	cfg     sqlsink.Config
	expires bool
}

type sqlTable = sinkport.SQLTable

type destination = ownoutput.Destination

// Postgres returns the database at a URL (postgres://user:password@host:port/database?sslmode=…) or a connection string
// (host=… user=…).
func Postgres(url string) Store {
	return Store{sqlTable: sinkport.NewSQLTable(url, ""), cfg: sqlsink.Config{URL: url}}
}

// SQLite returns the database in a file, which is created if missing. A relative path is resolved against the pipeline
// file, if any, or else the working directory.
func SQLite(path string) Store {
	return Store{destination: ownoutput.InDatabase(path), cfg: sqlsink.Config{Path: path}}
}

// Database returns the database that a dialect opens.
func Database(d sqlsink.Dialect) Store { return Store{cfg: sqlsink.Config{Dialect: d}} }

// Table sets the table's name, or schema.table outside the user's default schema. The default is the state's name.
func (s Store) Table(name string) Store {
	s.cfg.Table = name
	s.sqlTable = sinkport.NewSQLTable(s.cfg.URL, name)
	return s
}

// PasswordFile sets the file with the PostgreSQL password, which is reread for each connection. A relative path is
// resolved as for [SQLite].
func (s Store) PasswordFile(path string) Store { s.cfg.PasswordFile = path; return s }

// CreateTable lets a run add the columns and the key that an existing table lacks. Without it, the run stops with those
// statements. A missing table is created either way.
func (s Store) CreateTable() Store { s.cfg.Create = true; return s }

// IgnoreHiddenRows lets a refill leave the rows that row-level security hides from the user, like the option
// ignore_hidden_rows. By default the refill fails if the policies can hide any.
func (s Store) IgnoreHiddenRows() Store { s.cfg.IgnoreHiddenRows = true; return s }

// Timeout limits each step that waits for the database. The default is sqlsink.DefaultTimeout.
func (s Store) Timeout(d time.Duration) Store { s.cfg.Timeout = d; return s }

// DeleteExpired removes the rows of windows whose retention has ended. By default they stay in the table.
func (s Store) DeleteExpired() Store { s.expires = true; return s }

// Expires reports whether rows of windows are deleted when their retention ends.
func (s Store) Expires() bool { return s.expires }

// config returns the settings for a state.
func (s Store) config(pipeline, dir string, schema state.Schema) (sqlsink.Config, error) {
	cfg := s.cfg.In(dir)
	if cfg.Table == "" {
		cfg.Table = schema.Name
	}
	// The progress belongs to the table: a state that moves to another table, or back, must not find the previous
	// table's progress. It is stored in the table's schema.
	cfg.Pipeline, cfg.Sink = pipeline, "state:"+schema.Name+":"+sqldb.BareName(cfg.Table)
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

// Describe names the table and its columns, or returns why the state cannot be stored in a table. It does not connect.
func (s Store) Describe(schema state.Schema) (string, error) {
	cfg, err := s.config("", "", schema)
	return cfg.Describe(), err
}

// Open returns the table of one run. It does not connect.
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

// Check probes the database.
func (s Store) Check(ctx context.Context, schema state.Schema, env doctor.Env) []doctor.Finding {
	cfg, err := s.config(env.Pipeline, env.Dir, schema)
	if err != nil {
		return []doctor.Finding{doctor.Of("state "+schema.Name, err)}
	}
	return sqlsink.Check(ctx, cfg)
}
