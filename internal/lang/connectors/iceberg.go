package connectors

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/icebergport"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

func init() {
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name:     "iceberg",
		Doc:      "An Apache Iceberg table. See [Tables in a lake](../guide/iceberg.md).",
		Settings: slices.Concat(icebergNameSettings(), icebergSinkSettings(), icebergAccessSettings()),
		New:      newIcebergSink,
	})
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name:     "iceberg",
		Doc:      "The rows of an Apache Iceberg table, and those that are appended. See [History from a lake](../guide/history.md).",
		Settings: slices.Concat(icebergNameSettings(), icebergSourceSettings(), icebergAccessSettings()),
		New:      newIcebergSource,
	})
	builtinTraits["iceberg"] = Traits{Rows: AsColumns, Bytes: true, Decode: func(connector.Value) string { return "parquet" }}
}

func icebergNameSettings() []connector.Setting {
	return []connector.Setting{
		{
			Name: "catalog", Kind: connector.String, Required: true, Example: "catalog: lake",
			Doc: "The URL of a REST catalog, or a directory for the embedded catalog.",
		},
		{
			Name: "table", Kind: connector.String, Required: true, Example: "table: shop.orders",
			Doc: "The table, with its namespace.",
		},
	}
}

func icebergSourceSettings() []connector.Setting {
	return []connector.Setting{
		{
			Name: "follow", Kind: connector.Bool, Default: "true",
			Doc: "With `false`, only the snapshot that is current at the first start is read.",
		},
		{
			Name: "ignore_changes", Kind: connector.Bool, Default: "false",
			Doc: "Passes over later snapshots that change or delete rows, and over the rows that they add. Otherwise they stop the run.",
		},
	}
}

func icebergSinkSettings() []connector.Setting {
	return []connector.Setting{
		columnsSetting(),
		{
			Name: "key", Kind: connector.List, Item: &connector.Setting{Kind: connector.Field}, Default: "none",
			Example: "key: id",
			Doc:     "Upserts by these columns. Without it, rows are appended.",
		},
		deleteIfSetting(),
		{
			Name: "create_table", Kind: connector.Bool, Default: "false",
			Doc: "Creates a missing table and its namespace, and adds and widens the columns of an existing one.",
		},
		{
			Name: "partition_by", Kind: connector.String, Default: "none", Example: "partition_by: day(at), city",
			Doc: "The partitioning of a new table: columns, `year(c)`, `month(c)`, `day(c)`, `hour(c)`, " +
				"`bucket(16, c)` and `truncate(4, c)`.",
		},
		{
			Name: "format_version", Kind: connector.Int, Min: 2, Default: "2",
			Doc: "The format of a new table: 2, or 3 for deletion vectors.",
		},
		{
			Name: "commit_every", Kind: connector.Duration, Min: 0, Default: "1m",
			Doc: "How long rows wait in the store, so that many batches share a snapshot. With `0s`, each batch has its own.",
		},
		{
			Name: "scale", Kind: connector.Int, Min: 0, Default: "none in SQL, " + strconv.Itoa(parquetrow.DefaultScale) + " in YAML",
			Doc: "The scale of the decimals that have none. A value with more decimal places is a bad record.",
		},
		{
			Name: "expire_snapshots", Kind: connector.Bool, Default: "false",
			Doc: "Expires snapshots and deletes unused files even if the sink has not created the table.",
		},
	}
}

func icebergAccessSettings() []connector.Setting {
	text := func(name, byDefault, doc string) connector.Setting {
		return connector.Setting{Name: name, Kind: connector.String, Default: byDefault, Doc: doc}
	}
	return []connector.Setting{
		text("warehouse", "the catalog's default", "The warehouse in a REST catalog."),
		text("storage", "none", "A location such as `s3://lake/tables?region=eu-west-1`, whose parameters apply to that "+
			"bucket. The embedded catalog also creates its tables there."),
		text("token", "none", "A bearer token for the catalog."),
		text("client_id", "none", "The client for OAuth2."),
		text("client_secret", "none", "Its secret."),
		text("token_url", "the catalog's `/v1/oauth/tokens`", "The OAuth2 server."),
		text("scope", "catalog", "The OAuth2 scope."),
		text("signing_name", "none", "Signs requests with AWS SigV4 for this service, such as `glue` or `s3tables`."),
		text("signing_region", "from the environment", "The region of that service."),
	}
}

// icebergSink writes rows to an Iceberg table.
type icebergSink struct {
	settings icebergport.Settings
	columns  []string
}

func icebergAccess(c connector.Config) (icebergport.Access, error) {
	a := icebergport.Access{
		Catalog: c.Get("catalog").Text, Table: c.Get("table").Text,
		Warehouse: c.Get("warehouse").Text, Storage: c.Get("storage").Text,
		Token: c.Get("token").Text, OAuth2URL: c.Get("token_url").Text, Scope: c.Get("scope").Text,
		SigningName: c.Get("signing_name").Text, SigningRegion: c.Get("signing_region").Text,
	}
	if secret := c.Get("client_secret").Text; secret != "" {
		a.Credential = c.Get("client_id").Text + ":" + secret
	}
	return a, errors.Join(checkIcebergName(c.Get("table")), checkIcebergAccess(c))
}

func newIcebergSource(c connector.Config) (emitter.Source, error) {
	access, err := icebergAccess(c)
	follow := c.Get("follow")
	settings := icebergport.SourceSettings{Access: access, IsFinite: follow.Set && !follow.Bool, IgnoresChanges: c.Get("ignore_changes").Bool}
	return icebergport.LinkedSource.Source(settings), err
}

func newIcebergSink(c connector.Config) (connector.Sink, error) {
	access, err := icebergAccess(c)
	s := icebergport.Settings{
		Pipeline: c.Pipeline, Sink: c.Name, Access: access,
		CreateTable: c.Get("create_table").Bool, PartitionBy: c.Get("partition_by").Text,
		FormatVersion: int(c.Get("format_version").Int), ExpireSnapshots: c.Get("expire_snapshots").Bool,
		CommitEvery: sink.DefaultPaceEvery,
	}
	if every := c.Get("commit_every"); every.Set {
		s.CommitEvery = every.Duration
	}
	return &icebergSink{s, c.Get("columns").Texts()}, errors.Join(checkIcebergFormat(c), err)
}

func checkIcebergName(table connector.Value) error {
	parts := strings.Split(table.Text, ".")
	if table.Text != "" && (len(parts) < 2 || slices.Contains(parts, "")) { // an empty variable fails when the table is opened
		return table.Errorf("write it as in shop.orders", "the table %q needs a namespace and a name", table.Text)
	}
	return nil
}

func checkIcebergFormat(c connector.Config) error {
	version := c.Get("format_version")
	scale := c.Get("scale")
	switch {
	case version.Int > 3:
		return version.Errorf("use 2 or 3", "format_version %d is not supported", version.Int)
	case scale.Int > parquetrow.MaxScale:
		return scale.Errorf("", "scale is above %d", parquetrow.MaxScale)
	}
	return nil
}

func checkIcebergAccess(c connector.Config) error {
	catalog := c.Get("catalog")
	scheme := bucket.Scheme(catalog.Text)
	if scheme != "" && scheme != "http" && scheme != "https" {
		return catalog.Errorf("name the bucket in storage, and a directory in catalog", "the catalog is neither an HTTP URL nor a directory")
	}
	var login string
	for _, name := range []string{"token", "client_secret", "signing_name", "warehouse"} {
		switch v := c.Get(name); {
		case v.Text == "":
		case scheme == "":
			return v.Errorf("remove it", "%s applies only to a REST catalog, and the catalog is a directory", name)
		case login != "" && name != "warehouse":
			return v.Errorf("remove one of them", "%s and %s exclude each other", login, name)
		default:
			login = name
		}
	}
	for _, pair := range [][2]string{
		{"client_id", "client_secret"}, {"token_url", "client_secret"}, {"scope", "client_secret"}, {"signing_region", "signing_name"},
	} {
		if v := c.Get(pair[0]); v.Set && !c.Get(pair[1]).Set {
			return v.Errorf("", "%s needs %s", pair[0], pair[1])
		}
	}
	return nil
}

func (i *icebergSink) SetOutput(o Output) { i.settings.Layout = o.Layout }

func (i *icebergSink) Describe() string {
	text := "iceberg table " + i.settings.Table + " (" + strings.Join(i.columns, ", ") + ")"
	if key := i.settings.Layout.Key; len(key) > 0 {
		text += ", key " + strings.Join(key, ", ")
	}
	return text
}

func (i *icebergSink) Local() bool { return !bucket.IsURL(i.settings.Catalog) }

func (i *icebergSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	return icebergport.Linked.Check(ctx, i.settings, env)
}

func (i *icebergSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	s := i.settings
	s.Pipeline = pipeline
	s.Sink = name
	return icebergport.Linked.Open(s, env)
}
