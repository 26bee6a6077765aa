package spec

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// tableFields are the settings of a sink that writes to a table of a SQL database.
func tableFields() []*field {
	return []*field{
		{name: "table", kind: kindString, required: true, example: "table: totals", doc: "The table. It must exist."},
		{
			name: "columns", kind: kindList, required: true, item: &field{kind: kindRef}, example: "columns: [customer, total]",
			doc: "The columns to write, each from the field of its name.",
		},
		{
			name: "key", kind: kindList, item: &field{kind: kindRef}, def: "none", example: "key: customer",
			doc: "The columns that tell rows apart: a row replaces the one with its key. They must be `NOT NULL`, and the primary key or a unique index. Without it, each row is added.",
		},
		{
			name: "delete_if", kind: kindExpr, def: "none", example: "delete_if: orders == 0",
			doc: "With `key`: a row for which the expression is true removes the table's row with its key, instead of being written. It may use all fields of the row. Null counts as false.",
		},
	}
}

func postgresSink() *field {
	return &field{name: "postgres", kind: kindObject, operator: true, doc: "A table of PostgreSQL; each batch is one transaction.", fields: append(postgresConnection(false), tableFields()...)}
}

func sqliteSink() *field {
	return &field{name: "sqlite", kind: kindObject, operator: true, doc: "A table of a database of SQLite; each batch is one transaction.", fields: append([]*field{
		{name: "path", kind: kindString, required: true, example: "path: totals.db", doc: "The database's file, which must exist. A relative path is relative to the pipeline's file."},
	}, tableFields()...)}
}

// tableTarget checks the settings of a sink that writes to a table.
func (c *checker) tableTarget(s *sinkDecl) targetDecl {
	n := s.settings
	cfg := sqlsink.Config{
		Pipeline: c.m.name, Sink: s.name,
		Path:  n.get("path").str(),
		Table: n.get("table").str(), Columns: n.get("columns").texts(), Key: n.get("key").texts(),
	}
	if c.m.dead != nil && s == c.m.dead.target {
		cfg = cfg.ForLetters()
	}
	if s.connector == "postgres" {
		var ok bool
		if cfg.URL, cfg.PasswordFile, ok = c.database("postgres", n, s.at, s.label()); !ok {
			return targetDecl{}
		}
	}
	if len(n.failed) > 0 || cfg.Table == "" || len(cfg.Columns) == 0 {
		return targetDecl{} // reported already
	}
	if err := cfg.Validate(); err != nil {
		msg, hint := saying(err)
		c.add(n.keyAt, hint, "%s", msg)
		return targetDecl{}
	}
	return targetDecl{
		describe: cfg.Describe(),
		encode: func(l *deadletter.Letter, r *sink.Record) error {
			r.Value = l.AppendTableRow(nil)
			return nil
		},
		letters: func(ctx context.Context, env plan.Env, pipeline string, yield func(*deadletter.Letter) error) error {
			return sqlsink.ReadLetters(ctx, cfg.In(env.Dir), pipeline, yield)
		},
		check: func(ctx context.Context, env doctor.Env) []doctor.Finding {
			return sqlsink.Check(ctx, cfg.In(env.Dir))
		},
		open: func(pipeline, name string, env plan.Env) (sink.Sink, error) {
			cfg := cfg.In(env.Dir)
			cfg.Pipeline, cfg.Sink, cfg.Logger = pipeline, name, env.Logger
			k, err := sqlsink.New(cfg)
			if err != nil {
				return nil, err
			}
			return k, nil
		},
	}
}
