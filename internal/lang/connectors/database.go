package connectors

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
	lettersTable := connector.Setting{
		Name: "table", Kind: connector.String, Required: true, Example: "table: dead_letters",
		Doc: "The table, created if missing. Pipelines may share it.",
	}

	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name:     "postgres",
		Doc:      "A PostgreSQL table. Each batch is one transaction.",
		Settings: append(append(PostgresConnection(false), tableSinkSettings()...), ignoreHiddenRows()),
		New:      newTableSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name:     "postgres",
		Doc:      "A PostgreSQL table, one row per dead letter.",
		Settings: append(PostgresConnection(false), lettersTable),
		New:      newTableLetters,
	})
	connector.States.Register(connector.Entry[connector.State]{
		Name: "postgres",
		Doc: "Mirrors an aggregate's state to a PostgreSQL table, which always reflects a committed batch. See " +
			"[states.md](states.md).",
		Settings: append(append(PostgresConnection(false), tableStateSettings()...), ignoreHiddenRows()),
		New:      newTableState,
	})
	builtinTraits["postgres"] = Traits{Replicates: true, Rows: AsColumns, Bytes: true}

	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "sqlite",
		Doc:  "A SQLite table. Each batch is one transaction.",
		Settings: append([]connector.Setting{
			{
				Name: "path", Kind: connector.String, Required: true, Example: "path: totals.db",
				Doc: "The database file. It must exist, unless `create_table` is set.",
			},
		}, tableSinkSettings()...),
		New: newTableSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name: "sqlite",
		Doc:  "A SQLite table, one row per dead letter.",
		Settings: []connector.Setting{
			{
				Name: "path", Kind: connector.String, Required: true, Example: "path: dead.db",
				Doc: "The database file, created if missing.",
			},
			lettersTable,
		},
		New: newTableLetters,
	})
	connector.States.Register(connector.Entry[connector.State]{
		Name: "sqlite",
		Doc:  "Like `postgres`, in SQLite.",
		Settings: append([]connector.Setting{
			{
				Name: "path", Kind: connector.String, Required: true, Example: "path: totals.db",
				Doc: "The database file, created if missing.",
			},
		}, tableStateSettings()...),
		New: newTableState,
	})
	builtinTraits["sqlite"] = Traits{Rows: AsColumns, Bytes: true}
}

// PostgresConnection returns the settings of a database. shared selects those under `connections`.
func PostgresConnection(shared bool) []connector.Setting {
	url := connector.Setting{
		Name: "url", Kind: connector.String, Required: shared, Default: "from `connections`",
		Example: "url: ${DATABASE_URL}",
		Doc: "`postgres://user:password@host:port/database?sslmode=verify-full`. Keep passwords in the " +
			"environment.",
	}
	if shared {
		url.Default = ""
	}
	return []connector.Setting{url, passwordFile()}
}

func tableSinkSettings() []connector.Setting {
	return []connector.Setting{
		{
			Name: "table", Kind: connector.String, Required: true, Example: "table: totals",
			Doc: "The table, such as `sales.orders` or `'\"Sales\".\"Order\"'`. Names are case-sensitive.",
		},
		columnsSetting(),
		{
			Name: "key", Kind: connector.List, Item: &connector.Setting{Kind: connector.Field}, Default: "none",
			Example: "key: customer",
			Doc: "Upserts by these columns, which must be `NOT NULL` and the primary key or a unique index. " +
				"Without it, rows are inserted.",
		},
		deleteIfSetting(),
		{
			Name: "create_table", Kind: connector.Bool, Default: "false",
			Doc: "Creates a missing table, and adds the columns and the key that an existing one lacks. Without it, " +
				"the run stops and prints those statements.",
		},
		{
			Name: "allow_equal_keys", Kind: connector.Bool, Default: "false",
			Doc: "If the table takes two keys for equal, such as `a` and `A`, the second row waits until the first " +
				"is deleted. Otherwise it is a bad record.",
		},
		{
			Name: "ignore_other_sinks", Kind: connector.Bool, Default: "false",
			Doc: "Accepts that this sink and another of the same table may delete each other's rows, as when their " +
				"keys differ in type or ignore case.",
		},
	}
}

func columnsSetting() connector.Setting {
	return connector.Setting{
		Name: "columns", Kind: connector.List, Required: true, Item: &connector.Setting{Kind: connector.Field},
		Example: "columns: [customer, total]",
		Doc:     "The columns to write, from fields of the same name.",
	}
}

func deleteIfSetting() connector.Setting {
	return connector.Setting{
		Name: "delete_if", Kind: connector.Expr, Default: "none", Example: "delete_if: orders == 0",
		Doc: "If true, deletes the row with this `key` instead of writing it. May use any field. Null counts as false.",
	}
}

func ignoreHiddenRows() connector.Setting {
	return connector.Setting{
		Name: "ignore_hidden_rows", Kind: connector.Bool, Default: "false",
		Doc: "Lets a refill or a change of keys leave the rows that row-level security hides. Otherwise it fails " +
			"if the policies can hide any.",
	}
}

func tableStateSettings() []connector.Setting {
	return []connector.Setting{
		{
			Name: "table", Kind: connector.String, Default: "the state's name", Example: "table: revenue",
			Doc: "The table, created if missing.",
		},
		{
			Name: "create_table", Kind: connector.Bool, Default: "false",
			Doc: "Also adds the columns and the key that an existing table lacks.",
		},
		deleteExpired(),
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
	cfg.Pipeline = c.Pipeline
	cfg.Sink = c.Name
	cfg.Table = c.Get("table").Text
	cfg.Columns, cfg.Key = c.Get("columns").Texts(), c.Get("key").Texts()
	return cfg, err
}

func newTableSink(c connector.Config) (connector.Sink, error) {
	cfg, err := tableConfig(c)
	if err != nil {
		return nil, err
	}
	cfg.Create = c.Get("create_table").Bool
	cfg.AllowEqualKeys = c.Get("allow_equal_keys").Bool
	cfg.IgnoreOtherSinks = c.Get("ignore_other_sinks").Bool
	cfg.IgnoreHiddenRows = ignoresHiddenRows(c)
	return checkedTableSink(cfg)
}

func newTableLetters(c connector.Config) (connector.DeadLetterSink, error) {
	cfg, err := tableConfig(c)
	if err != nil {
		return nil, err
	}
	return checkedTableSink(cfg.ForLetters())
}

func checkedTableSink(cfg sqlsink.Config) (*tableSink, error) {
	if cfg.Table == "" { // an empty variable; commands that open no sink still work, and Open rejects it
		return &tableSink{cfg}, nil
	}
	return &tableSink{cfg}, cfg.Validate()
}

func (t *tableSink) SetOutput(o Output) {
	t.cfg.Deletes = o.Deletes
	t.cfg.Upsert = o.Upsert
	t.cfg.Documents = o.Documents
	t.cfg.Types = o.Types
}

func (t *tableSink) Describe() string { return t.cfg.Describe() }

func (t *tableSink) Router() (sink.Router, error) { return t.cfg.Router() }

func (t *tableSink) Local() bool { return t.cfg.Local() }

func (t *tableSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	return sqlsink.Check(ctx, t.cfg.In(env.Dir))
}

func (t *tableSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg := t.cfg.In(env.Dir)
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Logger = env.Logger
	cfg.Divided = env.Divided
	s, err := sqlsink.New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (*tableSink) Encode(l *deadletter.Letter, r *sink.Record) error {
	r.Value = l.AppendTableRow(nil)
	return nil
}

func (t *tableSink) ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error {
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
	if c.Get("create_table").Bool {
		s = s.CreateTable()
	}
	if ignoresHiddenRows(c) {
		s = s.IgnoreHiddenRows()
	}
	return s.Table(c.Get("table").Text), nil
}

func ignoresHiddenRows(c connector.Config) bool {
	return c.Key == "postgres" && c.Get("ignore_hidden_rows").Bool
}
