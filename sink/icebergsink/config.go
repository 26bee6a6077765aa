package icebergsink

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
)

// Config configures a sink.
type Config struct {
	// Pipeline and Sink identify the progress in the table.
	Pipeline, Sink string

	// Catalog is the URL of a REST catalog, or the directory of an embedded one.
	Catalog string
	// Warehouse selects one of the warehouses of a REST catalog.
	Warehouse string
	// Storage is a location in a bucket, such as s3://lake/tables?region=eu-west-1. Its query parameters apply to all
	// files in that bucket. An embedded catalog also creates its tables there.
	Storage string
	// Token is a bearer token for the catalog.
	Token string
	// Credential is "client_id:secret" for OAuth2. OAuth2URL and Scope have the defaults of Iceberg's specification.
	Credential, OAuth2URL, Scope string
	// SigningName is the AWS service for which requests are signed with SigV4, such as "glue".
	SigningName, SigningRegion string

	// Table is the name with its namespace, such as shop.orders.
	Table string
	// Columns are the members of the JSON object that is a record's Value. Timestamps are stored in microseconds,
	// unsigned integers as decimal(20, 0), and JSON as a string.
	Columns []filesink.Column
	// Key lists the columns that identify a row. A record then replaces the row with its key, and one without a Value
	// deletes the row whose key is in the JSON object Key. Without a key, rows are appended.
	Key []string
	// NotNull lists the columns that are required in a new table.
	NotNull []string

	// CreateTable lets the sink create a missing table, and add or widen the columns of an existing one.
	CreateTable bool
	// PartitionBy is the partitioning of a new table, such as "day(at), bucket(16, id), city".
	PartitionBy string
	// FormatVersion is that of a new table: 2, the default, or 3.
	FormatVersion int
	// ExpireSnapshots lets the sink expire snapshots and delete unused files in a table that it has not created.
	ExpireSnapshots bool

	// Pace says how often the table gets a commit. With the zero value, it gets one for each batch with output.
	Pace sink.Pace
	// Logger may be nil.
	Logger hclog.Logger
}

// In returns the settings with the directory of an embedded catalog resolved against another.
func (c Config) In(dir string) Config {
	if c.Catalog != "" && !bucket.IsURL(c.Catalog) && !filepath.IsAbs(c.Catalog) {
		c.Catalog = filepath.Join(dir, c.Catalog)
	}
	return c
}

func (c *Config) layout() *icebergrow.Layout {
	return &icebergrow.Layout{Columns: c.Columns, Key: c.Key, NotNull: c.NotNull}
}

func (c *Config) name() []string { return strings.Split(c.Table, ".") }

func (c *Config) access() catalogs.Config {
	return catalogs.Config{
		Catalog: c.Catalog, Warehouse: c.Warehouse, Storage: c.Storage,
		Token: c.Token, Credential: c.Credential, OAuth2URL: c.OAuth2URL, Scope: c.Scope,
		SigningName: c.SigningName, SigningRegion: c.SigningRegion,
	}
}

// check validates the settings, and returns the partitioning.
func (c *Config) check() ([]icebergrow.Partitioning, error) {
	switch {
	case len(c.name()) < 2 || slices.Contains(c.name(), ""):
		return nil, errors.New("expected a name with its namespace, such as shop.orders")
	case !slices.Contains([]int{0, 2, 3}, c.FormatVersion):
		return nil, fmt.Errorf("format_version is %d, but must be 2 or 3", c.FormatVersion)
	}
	if err := c.layout().Check(); err != nil {
		return nil, err
	}
	return c.layout().ParsePartitioning(c.PartitionBy)
}

const operation = "iceberg"

func (c *Config) invalid(err error) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, operation, fmt.Errorf("table %s: %w", c.Table, err), "")
}
