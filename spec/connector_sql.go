package spec

import (
	"context"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state/sqlstate"
)

func init() {
	lettersTable := connector.Setting{Name: "table", Kind: connector.String, Required: true, Example: "table: dead_letters", Doc: "The table; it is made if it isn't there. Pipelines may share it."}

	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name:     "postgres",
		Doc:      "A table of PostgreSQL; each batch is one transaction.",
		Settings: append(postgresConnection(false), tableSinkSettings()...),
		New:      newTableSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name:     "postgres",
		Doc:      "A table of PostgreSQL, with a row for each letter.",
		Settings: append(postgresConnection(false), lettersTable),
		New:      newTableLetters,
	})
	connector.States.Register(connector.Entry[connector.State]{
		Name:     "postgres",
		Doc:      "Keeps the rows of an aggregate's state in a table of PostgreSQL, too, which always equals the state at a committed batch: see [states.md](states.md).",
		Settings: append(postgresConnection(false), tableStateSettings()...),
		New:      newTableState,
	})
	builtinTraits["postgres"] = connectorTraits{rows: (*modeler).tableRows}

	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "sqlite",
		Doc:  "A table of a database of SQLite; each batch is one transaction.",
		Settings: append([]connector.Setting{
			{Name: "path", Kind: connector.String, Required: true, Example: "path: totals.db", Doc: "The database's file, which must exist. A relative path is relative to the pipeline's file."},
		}, tableSinkSettings()...),
		New: newTableSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name: "sqlite",
		Doc:  "A table of a database of SQLite, with a row for each letter.",
		Settings: []connector.Setting{
			{Name: "path", Kind: connector.String, Required: true, Example: "path: dead.db", Doc: "The database's file; it is made if it isn't there. A relative path is relative to the pipeline's file."},
			lettersTable,
		},
		New: newTableLetters,
	})
	connector.States.Register(connector.Entry[connector.State]{
		Name: "sqlite",
		Doc:  "The same in a database of SQLite.",
		Settings: append([]connector.Setting{
			{Name: "path", Kind: connector.String, Required: true, Example: "path: totals.db", Doc: "The database's file, which is made if it isn't there. A relative path is relative to the pipeline's file."},
		}, tableStateSettings()...),
		New: newTableState,
	})
	builtinTraits["sqlite"] = connectorTraits{rows: (*modeler).tableRows}
}

// postgresConnection returns the settings of a database. shared selects those under `connections`.
func postgresConnection(shared bool) []connector.Setting {
	url := connector.Setting{
		Name: "url", Kind: connector.String, Required: shared, Default: "that of `connections`", Example: "url: ${DATABASE_URL}",
		Doc: "The database, as `postgres://user:password@host:port/database?sslmode=verify-full`; rather take it from the environment if it holds a password.",
	}
	if shared {
		url.Default = ""
	}
	return []connector.Setting{url, passwordFile()}
}

func tableSinkSettings() []connector.Setting {
	return []connector.Setting{
		{Name: "table", Kind: connector.String, Required: true, Example: "table: totals", Doc: "The table. It must exist."},
		{
			Name: "columns", Kind: connector.List, Required: true, Item: &connector.Setting{Kind: connector.Field}, Example: "columns: [customer, total]",
			Doc: "The columns to write, each from the field of its name.",
		},
		{
			Name: "key", Kind: connector.List, Item: &connector.Setting{Kind: connector.Field}, Default: "none", Example: "key: customer",
			Doc: "The columns that tell rows apart: a row replaces the one with its key. They must be `NOT NULL`, and the primary key or a unique index. Without it, each row is added.",
		},
		{
			Name: "delete_if", Kind: connector.Expr, Default: "none", Example: "delete_if: orders == 0",
			Doc: "With `key`: a row for which the expression is true removes the table's row with its key, instead of being written. It may use all fields of the row. Null counts as false.",
		},
	}
}

func tableStateSettings() []connector.Setting {
	return []connector.Setting{
		{Name: "table", Kind: connector.String, Default: "the state's name", Example: "table: revenue", Doc: "The table, which is made if it isn't there."},
		deleteExpired(),
	}
}

// tableRows makes a sink's columns its fields. entry is the sink's entry under `sinks`.
func (b *modeler) tableRows(s *sinkDecl, entry *node) {
	s.table = true
	for _, f := range []string{"encode", "fields"} {
		if v := entry.get(f); v != nil {
			b.add(v.keyAt, "leave it out", "%s doesn't go with a table, whose columns say what is written", f)
		}
	}
	if f := s.settings.get("columns"); f != nil {
		s.fields = f.list
	}
	if r := s.settings.get("delete_if"); r != nil {
		s.remove = &b.exprs(nil, "delete_if", r)[0]
		if !s.settings.has("key") {
			b.add(r.keyAt, "key: id", "delete_if needs the key by which the table's row is found")
		}
	}
}

// sqlDatabase returns a configuration with only the database set: a path for SQLite, a URL for PostgreSQL.
func sqlDatabase(c connector.Config) (cfg sqlsink.Config, err error) {
	if c.Key == "sqlite" {
		return sqlsink.Config{Path: c.Get("path").Text}, nil
	}
	cfg.URL, cfg.PasswordFile, err = databaseURL(c)
	return cfg, err
}

// tableSink writes rows or dead letters to a table of PostgreSQL or SQLite.
type tableSink struct{ cfg sqlsink.Config }

func tableConfig(c connector.Config) (sqlsink.Config, error) {
	cfg, err := sqlDatabase(c)
	cfg.Pipeline, cfg.Sink, cfg.Table = c.Pipeline, c.Name, c.Get("table").Text
	cfg.Columns, cfg.Key = c.Get("columns").Texts(), c.Get("key").Texts()
	return cfg, err
}

func newTableSink(c connector.Config) (connector.Sink, error) {
	cfg, err := tableConfig(c)
	if err != nil {
		return nil, err
	}
	return checkedTableSink(cfg)
}

func newTableLetters(c connector.Config) (connector.DeadLetterSink, error) {
	cfg, err := tableConfig(c)
	if err != nil {
		return nil, err
	}
	return checkedTableSink(cfg.ForLetters())
}

func checkedTableSink(cfg sqlsink.Config) (tableSink, error) {
	if cfg.Table == "" { // an empty variable; commands that open no sink still work, and Open rejects it
		return tableSink{cfg}, nil
	}
	return tableSink{cfg}, cfg.Validate()
}

func (t tableSink) Describe() string { return t.cfg.Describe() }

func (t tableSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	return sqlsink.Check(ctx, t.cfg.In(env.Dir))
}

func (t tableSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg := t.cfg.In(env.Dir)
	cfg.Pipeline, cfg.Sink, cfg.Logger = pipeline, name, env.Logger
	s, err := sqlsink.New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (tableSink) Encode(l *deadletter.Letter, r *sink.Record) error {
	r.Value = l.AppendTableRow(nil)
	return nil
}

func (t tableSink) ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error {
	return sqlsink.ReadLetters(ctx, t.cfg.In(env.Dir), pipeline, yield)
}

func newTableState(c connector.Config) (connector.State, error) {
	db, err := sqlDatabase(c)
	if err != nil {
		return nil, err
	}
	s := sqlstate.SQLite(db.Path)
	if c.Key == "postgres" {
		s = sqlstate.Postgres(db.URL).PasswordFile(db.PasswordFile)
	}
	if c.Get("delete_expired").Bool {
		s = s.DeleteExpired()
	}
	return s.Table(c.Get("table").Text), nil
}
