package connectors

import (
	"cmp"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "postgres",
		Doc: "A PostgreSQL table, copied and then followed by logical replication. It needs `types` and one `latest` " +
			"table, and takes no `decode`. See [postgres.md](postgres.md).",
		Settings: append(append(PostgresConnection(false),
			connector.Setting{
				Name: "table", Kind: connector.String, Default: "the source's name", Example: "table: sales.orders",
				Doc: "The table. Names are case-sensitive, and the default schema is `public`.",
			},
			connector.Setting{
				Name: "connection", Kind: connector.String, Default: "none", Example: "connection: crm",
				Doc: "A name for the source's own `url`, if the pipeline reads several databases. Tables with the same " +
					"name share a replication slot.",
			},
			connector.Setting{
				Name: "ignore_row_security", Kind: connector.Bool, Default: "false",
				Doc: "Acknowledges that readers see all rows of a table with row-level security. Otherwise it is refused.",
			},
			connector.Setting{
				Name: "ignore_children", Kind: connector.Bool, Default: "false",
				Doc: "Reads a table without the rows of its inheritance children, as `ONLY` does in SQL. Otherwise a table " +
					"that has children is refused.",
			},
			connector.Setting{
				Name: "compare_as_text", Kind: connector.Bool, Default: "false",
				Doc: "Accepts that a column which is declared as text is compared as text, although the database compares " +
					"it differently, as for `citext`. Otherwise the table is refused.",
			},
		), ReplicationSettings(false)...),
		New: newPostgresSource,
	})
}

// ReplicationSettings returns the settings of a database that is read. shared selects those under `connections`.
func ReplicationSettings(shared bool) []connector.Setting {
	onGap := connector.Setting{
		Name: "on_gap", Kind: connector.Enum, Enum: []string{"stop", "resync"}, Default: "stop",
		Doc: "What a source does when changes may have been missed. `resync` warns and copies the tables again.",
	}
	publication := connector.Setting{
		Name: "publication", Kind: connector.String, Default: "one that the pipeline creates",
		Doc: "A publication that an administrator maintains. Sources read it, and never change or drop it.",
	}
	checkEvery := connector.Setting{
		Name: "check_every", Kind: connector.Duration, Min: 1, Default: "5s",
		Doc: "How often sources check the definitions of their tables for changes that send no rows.",
	}
	follow := connector.Setting{
		Name: "follow_schema", Kind: connector.Bool, Default: "false",
		Doc: "Keeps running when the database's schema changes. A table that no longer fits its declaration is suspended " +
			"until it does. Unless `on_gap` is set, gaps on the same server are resynced.",
	}
	all := []connector.Setting{onGap, publication, checkEvery, follow}
	for i := 0; i < len(all) && !shared; i++ {
		all[i].Default = "from `connections`"
	}
	return all
}

func newPostgresSource(c connector.Config) (emitter.Source, error) {
	url, passwordFile, err := databaseURL(c)
	if err != nil {
		return nil, err
	}
	var shared connector.Value
	if !c.Get("url").Set {
		shared = c.Connections.Get(c.Key)
	}
	onGap := firstSet(c.Get("on_gap"), shared.Get("on_gap")).Text
	follow := firstSet(c.Get("follow_schema"), shared.Get("follow_schema")).Bool
	db := pgsource.Database{
		URL: url, PasswordFile: passwordFile, Connection: c.Get("connection").Text,
		Publication: firstSet(c.Get("publication"), shared.Get("publication")).Text,
		Resync:      onGap == "resync",
		StopOnGap:   onGap == "stop" && follow,
		Follow:      follow,
		Poll:        firstSet(c.Get("check_every"), shared.Get("check_every")).Duration,
	}
	db.IgnoreRowSecurity = c.Get("ignore_row_security").Bool
	db.IgnoreChildren = c.Get("ignore_children").Bool
	db.CompareAsText = c.Get("compare_as_text").Bool
	table := c.Get("table")
	if _, err := pgsource.Qualified(table.Text); table.Set && err != nil {
		msg, hint := diag.MessageAndHint(err)
		return nil, table.Errorf(hint, "%s", msg)
	}
	source := db.Source(cmp.Or(table.Text, c.Name))
	return source, source.Err()
}
