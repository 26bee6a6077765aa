// Package catalogs connects to Iceberg catalogs, and gives access to the files of their tables.
//
// The library finds its file systems in a registry that the whole process shares, and none of them syncs. This package
// leaves that registry alone, and gives each table a file system of its own.
package catalogs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// Config says where a catalog is and how to log in.
type Config struct {
	// Catalog is the URL of a REST catalog, or the directory of an embedded one.
	Catalog string
	// Warehouse selects one of the warehouses of a REST catalog.
	Warehouse string
	// Storage is a location in a bucket, such as s3://lake/tables?region=eu-west-1. Its query parameters apply to all
	// files in that bucket. An embedded catalog also creates its tables there.
	Storage string

	// Token is a bearer token.
	Token string
	// Credential is "client_id:secret" for OAuth2. OAuth2URL and Scope have the defaults of Iceberg's specification.
	Credential, OAuth2URL, Scope string
	// SigningName is the AWS service for which requests are signed with SigV4, such as "glue".
	SigningName, SigningRegion string

	// OnlyReads says that no table is changed, so LoadTable accepts one whose files could not be written.
	OnlyReads bool
}

// version is a table's metadata and the location of its file.
type version struct {
	metadata table.Metadata
	location string
}

// backend is a kind of catalog.
type backend interface {
	load(ctx context.Context, name table.Identifier) (version, error)
	create(ctx context.Context, name table.Identifier, schema *iceberg.Schema, opts []catalog.CreateTableOpt) (version, error)
	commit(ctx context.Context, name table.Identifier, conditions []table.Requirement, updates []table.Update) (version, error)
	close() error
}

// Catalog is a catalog with the storage of its tables. Its methods are safe for concurrent use. Their errors are of type
// *batch.Error, and wrap the library's.
type Catalog struct {
	backend   backend
	name      string // for messages
	storage   place  // zero without Config.Storage
	onlyReads bool

	mu     sync.Mutex
	stores map[string]*store // by table
}

// Open returns a catalog. It sends no request and creates no file.
func Open(_ context.Context, config Config) (*Catalog, error) {
	c := &Catalog{name: bucket.Redacted(config.Catalog), stores: map[string]*store{}, onlyReads: config.OnlyReads}
	if config.SigningName != "" && (config.Token != "" || config.Credential != "") {
		return nil, misconfigured(errors.New("a request to the catalog cannot have both a SigV4 signature and a token"),
			"log in with only one of a token, OAuth2 and SigV4")
	}
	var err error
	if config.Storage != "" {
		if c.storage, err = parseStorage(config.Storage); err != nil {
			return nil, err
		}
	}
	switch scheme := bucket.Scheme(config.Catalog); {
	case scheme == "http" || scheme == "https":
		c.backend = newRemote(config, c)
	case scheme == "" && config.Catalog != "":
		c.backend, err = newEmbedded(config, c)
	default:
		err = misconfigured(fmt.Errorf("the catalog %q is neither an HTTP URL nor a directory", c.name),
			"set catalog to the URL of a REST catalog, or to a directory")
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// LoadTable reads a table's metadata. The error for a missing table wraps catalog.ErrNoSuchTable.
func (c *Catalog) LoadTable(ctx context.Context, name table.Identifier) (*table.Table, error) {
	v, err := c.backend.load(ctx, name)
	if err != nil {
		return nil, c.failure("read", name, err)
	}
	return c.writable(name, v)
}

// CreateTable creates a table, and its namespace if that is missing. The error for an existing table wraps
// catalog.ErrTableAlreadyExists.
func (c *Catalog) CreateTable(ctx context.Context, name table.Identifier, schema *iceberg.Schema,
	opts ...catalog.CreateTableOpt,
) (*table.Table, error) {
	v, err := c.backend.create(ctx, name, schema, opts)
	if err != nil {
		return nil, c.failure("create", name, err)
	}
	return c.writable(name, v)
}

// CommitTable changes a table if the conditions hold, and returns the new metadata and its location. The error for a
// conflict wraps table.ErrCommitFailed. After any error, the change may have been applied.
func (c *Catalog) CommitTable(ctx context.Context, name table.Identifier, conditions []table.Requirement,
	updates []table.Update,
) (table.Metadata, string, error) {
	v, err := c.backend.commit(ctx, name, conditions, updates)
	if err != nil {
		return nil, "", c.failure("commit to", name, err)
	}
	return v.metadata, v.location, nil
}

// Table returns a table with the given metadata, without a request.
func (c *Catalog) Table(name table.Identifier, metadata table.Metadata, location string) *table.Table {
	return table.New(name, metadata, location, c.storeOf(name).fileSystem, c)
}

// Close closes the connections to the catalog and to the buckets.
func (c *Catalog) Close() error {
	c.mu.Lock()
	stores := c.stores
	c.stores = map[string]*store{}
	c.mu.Unlock()

	err := c.backend.close()
	for _, s := range stores { // order: irrelevant
		err = errors.Join(err, s.close())
	}
	return err
}

// writable returns a table, unless its files cannot be written.
func (c *Catalog) writable(name table.Identifier, v version) (*table.Table, error) {
	if err := checkLocations(v.metadata); err != nil && !c.onlyReads {
		return nil, c.failure("write to", name, err)
	}
	return c.Table(name, v.metadata, v.location), nil
}

func checkLocations(m table.Metadata) error {
	for _, root := range []string{m.Location(), m.Properties()[table.WriteDataPathKey], m.Properties()[table.WriteMetadataPathKey]} {
		if err := checkRoot(root); err != nil {
			return err
		}
		if root != "" && isLocal(root) && !isLocal(m.Location()) {
			return misconfigured(fmt.Errorf("the table is in a bucket, but its new files would go to the local directory %s", root),
				"remove or correct the table's properties write.data.path and write.metadata.path")
		}
	}
	return nil
}

func (c *Catalog) storeOf(name table.Identifier) *store {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := fmt.Sprintf("%q", name)
	if c.stores[key] == nil {
		c.stores[key] = newStore(c.storage, func(ctx context.Context) error {
			_, err := c.LoadTable(ctx, name)
			return err
		})
	}
	return c.stores[key]
}

const operation = "iceberg"

func misconfigured(err error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, operation, err, remedy)
}

// failure classifies an error, and adds the table and the catalog to it.
func (c *Catalog) failure(verb string, name table.Identifier, err error) error {
	e := batch.NewError(batch.Transient, batch.CodeOf(err), operation, err, "")
	known, classified := errors.AsType[*batch.Error](localFailure(err))
	switch {
	case errors.Is(err, catalog.ErrNoSuchTable):
		e.Kind, e.Code = batch.Permanent, batch.CodeConfiguration
		e.Remedy = "create the table, or correct its name"
	case errors.Is(err, catalog.ErrTableAlreadyExists), errors.Is(err, table.ErrCommitFailed):
		// Another writer came first.
	case classified:
		e.Kind = known.Kind
		e.Code = known.Code
		e.Remedy = known.Remedy
		e.Err = known.Err
	}
	e.Err = fmt.Errorf("cannot %s the table %s in the catalog %s: %w", verb, strings.Join(name, "."), c.name, e.Err)
	return e
}
