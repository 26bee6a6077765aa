package spec

import (
	"context"
	"strings"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/state/redisstate"
	"github.com/tridentd/tridentd/state/sqlstate"
)

// A state that `states` gives a database is kept as every other, and its rows lie in a table there, too.

func outsideFields() []*field {
	return []*field{
		{name: "table", kind: kindString, def: "the state's name", example: "table: revenue", doc: "The table, which is made if it isn't there."},
		deleteExpired(),
	}
}

func deleteExpired() *field {
	return &field{name: "delete_expired", kind: kindBool, def: "false", doc: "Whether the rows of windows whose retention has ended are deleted there, too, as they are from the state."}
}

func postgresState() *field {
	return &field{
		name: "postgres", kind: kindObject, operator: true, fields: append(postgresConnection(false), outsideFields()...),
		doc: "Keeps the rows of an aggregate's state in a table of PostgreSQL, too, which always equals the state at a committed batch: see [states.md](states.md).",
	}
}

func sqliteState() *field {
	return &field{name: "sqlite", kind: kindObject, operator: true, doc: "The same in a database of SQLite.", fields: append([]*field{
		{name: "path", kind: kindString, required: true, example: "path: totals.db", doc: "The database's file, which is made if it isn't there. A relative path is relative to the pipeline's file."},
	}, outsideFields()...)}
}

func redisState() *field {
	return &field{name: "redis", kind: kindObject, operator: true, doc: "The same in a hash of Redis.", fields: append(redisConnection(false),
		&field{name: "key", kind: kindString, def: "`tridentd:{PIPELINE.STATE}`", example: "key: revenue", doc: "The hash that holds the rows."},
		&field{name: "values", kind: kindEnum, enum: []string{"plain", "transactional", "opaque"}, def: "plain", doc: "The form of the values: as they are, or as Trident writes them, `[txid, value]` and `[txid, value, the one before that txid]`."},
		deleteExpired(),
	)}
}

// redisConnection are the settings of a database of Redis; shared: those of `connections`.
func redisConnection(shared bool) []*field {
	url := &field{
		name: "url", kind: kindString, required: shared, def: "that of `connections`", example: "url: ${REDIS_URL}",
		doc: "The database, as `redis://user:password@host:port/0`, with TLS `rediss://…`; of a cluster any node. Rather take it from the environment if it holds a password.",
	}
	if shared {
		url.def = ""
	}
	return []*field{url, passwordFile()}
}

func passwordFile() *field {
	return &field{name: "password_file", kind: kindString, doc: "A file that holds the password, instead of the URL. It is read for each connection. A relative path is relative to the pipeline's file."}
}

// postgresConnection are the settings of a database of PostgreSQL; shared: those of `connections`.
func postgresConnection(shared bool) []*field {
	url := &field{
		name: "url", kind: kindString, required: shared, def: "that of `connections`", example: "url: ${DATABASE_URL}",
		doc: "The database, as `postgres://user:password@host:port/database?sslmode=verify-full`; rather take it from the environment if it holds a password.",
	}
	if shared {
		url.def = ""
	}
	return []*field{url, passwordFile()}
}

// database is the one that settings name, or the one of its kind under `connections`.
func (c *checker) database(kind string, n *node, at pos, what string) (url, passwordFile string, ok bool) {
	from := c.m.connections.get(kind)
	if n.has("url") { // the shared one's password is not sent there
		from = n
	} else if from == nil {
		c.add(at, "for example url: ${"+strings.ToUpper(kind)+"_URL}", "%s names no url, and there is no %s under connections", what, kind)
		return "", "", false
	}
	file := from.get("password_file")
	if own := n.get("password_file"); own != nil {
		file = own
	}
	return from.get("url").str(), file.str(), from.get("url") != nil && len(from.failed)+len(n.failed) == 0
}

// outsideDecl is one of `states` whose rows lie in a database, too.
type outsideDecl struct {
	name     string
	at       pos
	kind     string // of the database
	settings *node
	store    engine.Outside
}

func (b *modeler) outside(name string, n *node) *outsideDecl {
	switch op, settings := n.operator(); op {
	case "postgres", "sqlite", "redis":
		return &outsideDecl{name: name, at: n.keyAt, kind: op, settings: settings}
	}
	return nil
}

// outsideStores creates the external store of each state that has one.
func (c *checker) outsideStores() {
	for _, d := range c.m.outside {
		d.store = c.outsideStore(d)
	}
}

// outsideStore is nil if settings are at fault, which has been reported.
func (c *checker) outsideStore(d *outsideDecl) engine.Outside {
	n := d.settings
	var url, file string
	if d.kind != "sqlite" {
		var ok bool
		if url, file, ok = c.database(d.kind, n, d.at, "state "+d.name); !ok {
			return nil
		}
	}
	expires := n.get("delete_expired")
	if d.kind == "redis" {
		s := redisstate.Redis(url).PasswordFile(file).Key(n.get("key").str())
		switch n.get("values").str() {
		case "transactional":
			s = s.Values(redisstate.Transactional)
		case "opaque":
			s = s.Values(redisstate.Opaque)
		}
		if expires != nil && expires.yes {
			s = s.DeleteExpired()
		}
		return s
	}
	s := sqlstate.SQLite(n.get("path").str())
	if d.kind == "postgres" {
		s = sqlstate.Postgres(url).PasswordFile(file)
	}
	if expires != nil && expires.yes {
		s = s.DeleteExpired()
	}
	return s.Table(n.get("table").str())
}

// checkOutside checks that each external store can hold the rows of its state.
func (c *checker) checkOutside(schemaOf func(name string) state.Schema) {
	for _, d := range c.m.outside {
		if _, err := d.store.Describe(schemaOf(d.name)); err != nil {
			msg, hint := saying(err)
			c.add(d.settings.keyAt, hint, "%s", msg)
		}
	}
}

// planOutside completes a plan by the states that lie outside, too.
func (p *Pipeline) planOutside(pl *plan.Plan) error {
	for _, d := range p.m.outside {
		o, err := engine.PlanOutside(p.name, *pl.Written(d.name), d.store)
		if err != nil {
			return err
		}
		open, check := o.Open, o.Check
		o.Open = func(env plan.Env) (sink.Table, error) {
			env.Dir = p.dir
			return open(env)
		}
		o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Dir = p.dir
			return check(ctx, env)
		}
		pl.Outside = append(pl.Outside, o)
		pl.Lines = append(pl.Lines, o.Line())
	}
	return nil
}
