// Package lake writes the files and the snapshots of one Iceberg table.
//
// It uses the library for metadata, manifests, transforms and deletion vectors, but assembles snapshots itself. The
// library's transactions may repeat a commit or delete files after an error, and its compaction can lose or revive rows.
//
// Nothing here knows about batches. A [Change] becomes visible through one request, which asserts the head of the main
// branch. Everything that a [Table] remembers is derived from immutable files, and is compared with the current snapshot
// before each use. No outcome of a commit can therefore make it wrong.
package lake

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
)

// Catalog is the part of catalogs.Catalog that a table needs.
type Catalog interface {
	LoadTable(context.Context, table.Identifier) (*table.Table, error)
	CreateTable(context.Context, table.Identifier, *iceberg.Schema, ...catalog.CreateTableOpt) (*table.Table, error)
	CommitTable(context.Context, table.Identifier, []table.Requirement, []table.Update) (table.Metadata, string, error)
	Table(name table.Identifier, metadata table.Metadata, location string) *table.Table
}

type fileSystem interface {
	iceio.WriteFileIO
	iceio.ListableIO
}

// Table is one writer's view of a table. It is for one goroutine at a time. Files are read and written under the context
// of the last call that has loaded or changed the metadata.
type Table struct {
	Catalog Catalog
	Name    table.Identifier
	// Writer identifies the writer across its runs. The names of its files are derived from it.
	Writer string
	// Layout describes the writer's rows.
	Layout *icebergrow.Layout
	// ColumnsProperty is the name of the table property with the field IDs of the writer's columns.
	ColumnsProperty string
	// Exclusive says that all rows are the writer's. Otherwise it looks only at the files that it has written.
	Exclusive bool
	// NewTempFile creates a file for data that does not fit in memory.
	NewTempFile func() (spill.File, error)

	current   *table.Table
	fs        fileSystem
	prefix    string         // of the names of the writer's files
	columnIDs map[string]int // the content of the ColumnsProperty
	live      liveFiles
	index     *index // nil until a key is looked up
}

// Load reads the table's current metadata.
func (t *Table) Load(ctx context.Context) error {
	loaded, err := t.Catalog.LoadTable(ctx, t.Name)
	if err != nil {
		return err
	}
	return t.adopt(ctx, loaded)
}

func (t *Table) adopt(ctx context.Context, loaded *table.Table) error {
	if version := loaded.Metadata().Version(); version != 2 && version != 3 {
		return t.Refusal("set its property format-version to 2 or 3", "has format version %d", version)
	}
	fs, err := loaded.FS(ctx)
	if err != nil {
		return err
	}
	columnIDs, err := t.storedIDs(loaded.Metadata())
	if err != nil {
		return err
	}
	prefix := fmt.Sprintf("tridentd-%016x-", xxhash.Sum64String(loaded.Metadata().TableUUID().String()+t.Writer))
	if prefix != t.prefix { // it is another table
		t.Close()
	}
	t.current = loaded
	t.fs = fs.(fileSystem)
	t.prefix = prefix
	t.columnIDs = columnIDs
	return nil
}

// commit sends one request. After an error, it may have been applied.
func (t *Table) commit(ctx context.Context, conditions []table.Requirement, updates []table.Update) error {
	metadata, location, err := t.Catalog.CommitTable(ctx, t.Name, conditions, updates)
	if err != nil {
		return err
	}
	return t.adopt(ctx, t.Catalog.Table(t.Name, metadata, location))
}

// Close forgets what is known about the table's files.
func (t *Table) Close() {
	t.dropIndex()
	t.live = liveFiles{}
}

// Metadata returns the metadata that was loaded or committed last.
func (t *Table) Metadata() table.Metadata { return t.current.Metadata() }

// MetadataLocation returns the file of that metadata. Each commit has a new one.
func (t *Table) MetadataLocation() string { return t.current.MetadataLocation() }

func (t *Table) String() string { return "table " + strings.Join(t.Name, ".") }

// Refusal returns the error for a table that cannot be written as it is. The message is the table's name and then the text.
func (t *Table) Refusal(remedy, format string, args ...any) error {
	err := fmt.Errorf("the %s %w", t, fmt.Errorf(format, args...))
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "iceberg", err, remedy)
}

func (t *Table) dataDir() string     { return t.dir(table.WriteDataPathKey, "data") }
func (t *Table) metadataDir() string { return t.dir(table.WriteMetadataPathKey, "metadata") }

func (t *Table) dir(property, name string) string {
	dir := cmp.Or(t.current.Properties()[property], strings.TrimSuffix(t.current.Location(), "/")+"/"+name)
	return strings.TrimSuffix(dir, "/") + "/"
}

// prefixOf returns the start of the names of the files that are written for a snapshot. It has a fixed length.
func (t *Table) prefixOf(snapshot int64) string { return fmt.Sprintf("%s%016x-", t.prefix, snapshot) }

// owns reports whether the writer has written a file.
func (t *Table) owns(location string) bool { return strings.HasPrefix(path.Base(location), t.prefix) }

// targetFileBytes returns the size at which a data file ends. The default is below Iceberg's, because a file is
// rewritten as a whole.
func (t *Table) targetFileBytes() int64 {
	return max(t.current.Properties().GetInt64(table.WriteTargetFileSizeBytesKey, 128<<20), 1)
}

// newSpace returns a place for sorting, which uses about a number of bytes of memory for each sort.
func (t *Table) newSpace(memory int64) *spill.Space {
	const budgetPerSort = 4 // a sorter buffers a sixteenth of a pool's budget, and several work at once
	return spill.NewPool(spill.Limits{Budget: budgetPerSort * memory}, 1, t.NewTempFile).NewSpace()
}

// IsLoaded reports whether the table has been found.
func (t *Table) IsLoaded() bool { return t.current != nil }
