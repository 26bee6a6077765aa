package catalogs

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
)

// embeddedTables are those of Iceberg's JDBC catalog and of pyiceberg's SQL catalog. The catalog's name is "default",
// which readers use unless they are given another. The last table is for checkDirectory.
const embeddedTables = `
CREATE TABLE IF NOT EXISTS iceberg_tables (
  catalog_name VARCHAR(255) NOT NULL, table_namespace VARCHAR(255) NOT NULL, table_name VARCHAR(255) NOT NULL,
  metadata_location VARCHAR(1000), previous_metadata_location VARCHAR(1000), iceberg_type VARCHAR(5),
  PRIMARY KEY (catalog_name, table_namespace, table_name));
CREATE TABLE IF NOT EXISTS iceberg_namespace_properties (
  catalog_name VARCHAR(255) NOT NULL, namespace VARCHAR(255) NOT NULL,
  property_key VARCHAR(255) NOT NULL, property_value VARCHAR(1000),
  PRIMARY KEY (catalog_name, namespace, property_key));
CREATE TABLE IF NOT EXISTS tridentd_directory (id INTEGER PRIMARY KEY, path TEXT NOT NULL)`

// whereTable selects the row of the table whose namespace and name are the first two parameters.
const whereTable = ` WHERE catalog_name = 'default' AND table_namespace = ?1 AND table_name = ?2`

// embedded is a catalog in a SQLite file, which holds the location of each table's current metadata.
type embedded struct {
	owner *Catalog
	dir   string
	root  string // the location below which new tables are stored

	mu sync.Mutex
	db *sqldb.DB // nil until it is needed
}

func newEmbedded(config Config, owner *Catalog) (*embedded, error) {
	dir, err := filepath.Abs(config.Catalog)
	if err != nil {
		return nil, err
	}
	root, _, _ := strings.Cut(config.Storage, "?")
	if root == "" {
		root = "file:///" + strings.TrimPrefix(filepath.ToSlash(dir), "/")
	}
	return &embedded{owner: owner, dir: dir, root: strings.TrimSuffix(root, "/")}, checkRoot(root)
}

// database opens the file. It creates a missing one only if create is set.
func (e *embedded) database(ctx context.Context, create bool) (*sqldb.DB, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.db != nil {
		return e.db, nil
	}
	file := filepath.Join(e.dir, "catalog.db")
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) && !create {
		return nil, catalog.ErrNoSuchTable
	}
	if err := makeDir(e.dir); err != nil {
		return nil, err
	}
	db, err := sqlitedb.Open(file)
	if err != nil {
		return nil, err
	}
	if _, err := db.ExecContext(ctx, embeddedTables); err != nil {
		return nil, errors.Join(databaseFailure(err), db.Close())
	}
	if err := e.checkDirectory(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	e.db = db
	return db, nil
}

// checkDirectory records the directory of a new catalog, and refuses one that has been copied or moved. Locations are
// absolute, so a copy would change and delete the files of the original.
func (e *embedded) checkDirectory(ctx context.Context, db *sqldb.DB) error {
	var original string
	err := db.QueryRowContext(ctx, "SELECT path FROM tridentd_directory").Scan(&original)
	if errors.Is(err, sql.ErrNoRows) {
		original = e.dir
		_, err = db.ExecContext(ctx, "INSERT OR IGNORE INTO tridentd_directory VALUES (1, ?1)", e.dir)
	}
	if err != nil {
		return databaseFailure(err)
	}
	here, err := os.Stat(e.dir)
	if err != nil {
		return err
	}
	if there, err := os.Stat(original); err == nil && os.SameFile(here, there) {
		return nil
	}
	return misconfigured(fmt.Errorf("the catalog was copied or moved from %s, and still refers to the original files", original),
		"for a copy, set catalog to a new, empty directory; after a move, make "+original+" a symbolic link to "+e.dir)
}

func databaseFailure(err error) error { return sqlitedb.Dialect{}.Failure("catalog.db", err) }

// change runs a statement, and reports whether it has changed a row.
func (e *embedded) change(ctx context.Context, statement string, args ...any) (bool, error) {
	db, err := e.database(ctx, true)
	if err != nil {
		return false, err
	}
	result, err := db.ExecContext(ctx, statement, args...)
	if err != nil {
		return false, databaseFailure(err)
	}
	rows, err := result.RowsAffected()
	return rows > 0, err
}

func split(name table.Identifier) (namespace, last string) {
	return strings.Join(catalog.NamespaceFromIdent(name), "."), catalog.ObjectNameFromIdent(name)
}

func (e *embedded) load(ctx context.Context, name table.Identifier) (version, error) {
	db, err := e.database(ctx, false)
	if err != nil {
		return version{}, err
	}
	namespace, last := split(name)
	var location string
	err = db.QueryRowContext(ctx, "SELECT metadata_location FROM iceberg_tables"+whereTable, namespace, last).Scan(&location)
	if errors.Is(err, sql.ErrNoRows) {
		return version{}, catalog.ErrNoSuchTable
	}
	if err != nil {
		return version{}, databaseFailure(err)
	}
	t, err := table.NewFromLocation(ctx, name, location, e.owner.storeOf(name).fileSystem, e.owner)
	if err != nil {
		return version{}, err
	}
	return version{t.Metadata(), location}, nil
}

func (e *embedded) create(ctx context.Context, name table.Identifier, schema *iceberg.Schema,
	opts []catalog.CreateTableOpt,
) (version, error) {
	config := catalog.NewCreateTableCfg()
	for _, apply := range opts {
		apply(&config)
	}
	metadata, err := table.NewMetadata(schema, config.PartitionSpec, config.SortOrder, e.newLocation(name), config.Properties)
	if err != nil {
		return version{}, misconfigured(err, "correct the columns or the partitioning")
	}
	v, err := e.write(ctx, name, metadata, 0)
	if err != nil {
		return version{}, err
	}
	namespace, last := split(name)
	_, err = e.change(ctx, `INSERT OR IGNORE INTO iceberg_namespace_properties VALUES ('default', ?1, 'exists', 'true')`, namespace)
	if err != nil {
		return version{}, err
	}
	added, err := e.change(ctx, `INSERT OR IGNORE INTO iceberg_tables (catalog_name, table_namespace, table_name, metadata_location)
		VALUES ('default', ?1, ?2, ?3)`, namespace, last, v.location)
	if err == nil && !added {
		err = errors.Join(catalog.ErrTableAlreadyExists, e.files(ctx, name).Remove(v.location))
	}
	return v, err
}

var unsafeInPaths = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// newLocation returns the directory of a new table. It has a random suffix, so that a table never shares it with one
// that was dropped or renamed.
func (e *embedded) newLocation(name table.Identifier) string {
	namespace, last := split(name)
	safe := func(s string) string { return unsafeInPaths.ReplaceAllString(s, "_") }
	return fmt.Sprintf("%s/%.100s/%.100s-%s", e.root, safe(namespace), safe(last), uuid.NewString()[:8])
}

func (e *embedded) commit(ctx context.Context, name table.Identifier, conditions []table.Requirement,
	updates []table.Update,
) (version, error) {
	base, err := e.load(ctx, name)
	if err != nil {
		return version{}, err
	}
	for _, condition := range conditions {
		if err := condition.Validate(base.metadata); err != nil {
			return version{}, fmt.Errorf("%w: %w", table.ErrCommitFailed, err)
		}
	}
	metadata, err := table.UpdateTableMetadata(base.metadata, updates, base.location)
	if err != nil { // for example, a commit to another branch has taken the sequence number
		return version{}, fmt.Errorf("%w: %w", table.ErrCommitFailed, err)
	}
	next, err := e.write(ctx, name, metadata, numberOf(base.location)+1)
	if err != nil {
		return version{}, err
	}
	namespace, last := split(name)
	swapped, err := e.change(ctx, "UPDATE iceberg_tables SET previous_metadata_location = ?3, metadata_location = ?4"+
		whereTable+" AND metadata_location = ?3", namespace, last, base.location, next.location)
	if err != nil {
		return version{}, err
	}
	if !swapped {
		return version{}, errors.Join(table.ErrCommitFailed, e.files(ctx, name).Remove(next.location))
	}
	e.removeOldMetadata(ctx, name, base.metadata, metadata)
	return next, nil
}

// numberOf returns the number that begins the name of a metadata file, or 0.
func numberOf(location string) int {
	digits, _, _ := strings.Cut(path.Base(location), "-")
	number, err := strconv.Atoi(digits)
	if err != nil {
		return 0
	}
	return number
}

func (e *embedded) files(ctx context.Context, name table.Identifier) files {
	return files{ctx, e.owner.storeOf(name)}
}

// write stores metadata in a new file, which is never compressed.
func (e *embedded) write(ctx context.Context, name table.Identifier, metadata table.Metadata, number int) (version, error) {
	locations, err := table.LoadLocationProvider(metadata.Location(), metadata.Properties())
	if err != nil {
		return version{}, err
	}
	content, err := json.Marshal(metadata)
	if err != nil {
		return version{}, err
	}
	location := locations.NewMetadataLocation(fmt.Sprintf("%05d-%s.metadata.json", number, uuid.New()))
	if err := e.files(ctx, name).WriteFile(location, content); err != nil {
		_ = e.files(ctx, name).Remove(location) // a part may have been written
		return version{}, err
	}
	return version{metadata, location}, nil
}

// removeOldMetadata deletes the files that have left the table's log of metadata, if the table asks for that.
func (e *embedded) removeOldMetadata(ctx context.Context, name table.Identifier, before, after table.Metadata) {
	if !after.Properties().GetBool(table.MetadataDeleteAfterCommitEnabledKey, false) {
		return
	}
	kept := slices.Collect(after.PreviousFiles())
	for entry := range before.PreviousFiles() {
		if !slices.Contains(kept, entry) {
			_ = e.files(ctx, name).Remove(entry.MetadataFile) // a file that remains only wastes space
		}
	}
}

func (e *embedded) close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.db == nil {
		return nil
	}
	return e.db.Close()
}
