package catalogs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/connect/blob/s3test"
)

var (
	orders = table.Identifier{"shop", "orders"}
	schema = iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64})
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func open(t *testing.T, config Config) *Catalog {
	t.Helper()
	c, err := Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func wantError(t *testing.T, err error, kind batch.Kind, code batch.Code, text string) {
	t.Helper()
	if err == nil || batch.KindOf(err) != kind || batch.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v (%v), want a %v error %s with %q", err, batch.KindOf(err), kind, code, text)
	}
}

func setProperty(ctx context.Context, c *Catalog, name table.Identifier, key string, conditions ...table.Requirement) error {
	updates := []table.Update{table.NewSetPropertiesUpdate(iceberg.Properties{key: "set"})}
	_, _, err := c.CommitTable(ctx, name, conditions, updates)
	return err
}

// checkCatalog checks what the sink needs of every kind of catalog.
func checkCatalog(t *testing.T, c *Catalog, name table.Identifier) {
	t.Helper()
	ctx := t.Context()
	if _, err := c.LoadTable(ctx, name); !errors.Is(err, catalog.ErrNoSuchTable) || batch.KindOf(err) != batch.Permanent {
		t.Fatalf("loading a missing table: %v", err)
	}
	created, err := c.CreateTable(ctx, name, schema, catalog.WithProperties(iceberg.Properties{"format-version": "3"}))
	if err != nil {
		t.Fatal(err)
	}
	if v := created.Metadata().Version(); v != 3 {
		t.Errorf("the format version is %d", v)
	}
	if _, err := c.CreateTable(ctx, name, schema); !errors.Is(err, catalog.ErrTableAlreadyExists) {
		t.Errorf("creating the table again: %v", err)
	}
	if err := setProperty(ctx, c, name, "a", table.AssertTableUUID(created.Metadata().TableUUID())); err != nil {
		t.Fatal(err)
	}
	err = setProperty(ctx, c, name, "b", table.AssertCurrentSchemaID(7))
	if !errors.Is(err, table.ErrCommitFailed) || batch.KindOf(err) != batch.Transient {
		t.Errorf("a commit whose condition fails: %v", err)
	}
	if p := must(c.LoadTable(ctx, name)).Properties(); p["a"] != "set" || p["b"] != "" {
		t.Errorf("the properties are %v", p)
	}
	checkFiles(t, created)
}

// checkFiles writes, reads, lists and removes a file that takes several requests to read.
func checkFiles(t *testing.T, tbl *table.Table) {
	t.Helper()
	files := must(tbl.FS(t.Context())).(files)
	content := make([]byte, 2*readAhead+12345)
	rand.NewChaCha8([32]byte{}).Read(content)
	data := tbl.Location() + "/data"
	location := data + "/city=S%C3%A3o+Paulo%2F/1.parquet"
	if err := files.WriteFile(location, content); err != nil {
		t.Fatal(err)
	}

	f := must(files.Open(location))
	defer f.Close()
	if size := must(f.Stat()).Size(); size != int64(len(content)) {
		t.Errorf("the size is %d", size)
	}
	for _, offset := range []int{0, readAhead - 10, len(content) - 100, len(content) - 5} {
		part := make([]byte, 100)
		want := content[offset:min(offset+100, len(content))]
		n, err := f.ReadAt(part, int64(offset))
		if !bytes.Equal(part[:n], want) || (err != nil) != (len(want) < 100) {
			t.Errorf("ReadAt(%d) returns %d bytes and %v", offset, n, err)
		}
	}
	if !bytes.Equal(must(io.ReadAll(f)), content) {
		t.Error("the content differs")
	}

	list := func() (found []string) {
		err := files.WalkDir(data, func(name string, entry fs.DirEntry, err error) error {
			if must(entry.Info()).ModTime().IsZero() {
				t.Errorf("%s has no time", name)
			}
			found = append(found, name)
			return err
		})
		return must(found, err)
	}
	if found := list(); !slices.Equal(found, []string{location}) {
		t.Errorf("the listing is %q", found)
	}
	if err := errors.Join(files.Remove(location), files.Remove(location)); err != nil || len(list()) > 0 {
		t.Errorf("after removing the file: %v, %q", err, list())
	}
	if _, err := files.Open(location); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("opening a missing file: %v", err)
	}
}

func TestEmbedded(t *testing.T) {
	checkCatalog(t, open(t, Config{Catalog: filepath.Join(t.TempDir(), "new", "lake")}), orders)
}

func TestEmbeddedWithABucket(t *testing.T) {
	server := s3test.New(t)
	checkCatalog(t, open(t, Config{Catalog: t.TempDir(), Storage: server.Place(s3test.Bucket, "lake")}), orders)
	for key := range server.Objects() {
		if !strings.HasPrefix(key, "lake/shop/orders-") {
			t.Errorf("the bucket has %s", key)
		}
	}
	_, err := open(t, Config{Catalog: t.TempDir(), Storage: server.Place("absent", "lake")}).CreateTable(t.Context(), orders, schema)
	wantError(t, err, batch.Permanent, batch.CodeConfiguration, "there is no bucket s3://absent")
}

func TestReadingCreatesNoCatalog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "lake")
	if _, err := open(t, Config{Catalog: dir}).LoadTable(t.Context(), orders); !errors.Is(err, catalog.ErrNoSuchTable) {
		t.Error(err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the directory was created")
	}
}

func TestNamesStayInTheDirectory(t *testing.T) {
	dir := t.TempDir()
	c := open(t, Config{Catalog: dir})
	name := table.Identifier{"../..", "a/b c%é"}
	location := must(c.CreateTable(t.Context(), name, schema)).Location()
	if !strings.HasPrefix(location, "file://"+dir+"/_/a_b_c_-") {
		t.Errorf("the location is %s", location)
	}
	must(c.LoadTable(t.Context(), name))
}

func TestUnusableLocations(t *testing.T) {
	for config, want := range map[Config]string{
		{Catalog: "/tmp/my lake"}:                  "must be escaped",
		{Catalog: "/tmp/lake#1"}:                   "must be escaped",
		{Catalog: "s3://lake"}:                     "neither an HTTP URL nor a directory",
		{Catalog: "lake", Storage: "hdfs://a/b"}:   "is not supported",
		{Catalog: "lake", Storage: "abfss://bare"}: "is not supported",
	} {
		_, err := Open(t.Context(), config)
		wantError(t, err, batch.Permanent, batch.CodeConfiguration, want)
	}
}

func TestConcurrentCommitsLoseNothing(t *testing.T) {
	dir := t.TempDir()
	first := open(t, Config{Catalog: dir})
	must(first.CreateTable(t.Context(), orders, schema, catalog.WithProperties(iceberg.Properties{
		table.MetadataDeleteAfterCommitEnabledKey: "true", table.MetadataPreviousVersionsMaxKey: "20",
	})))
	const writers, commits = 3, 15
	var group sync.WaitGroup
	for w := range writers {
		c := open(t, Config{Catalog: dir})
		group.Go(func() {
			for i := 0; i < commits; {
				switch err := setProperty(t.Context(), c, orders, fmt.Sprint("key.", w, ".", i)); {
				case err == nil:
					i++
				case batch.KindOf(err) != batch.Transient:
					t.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	set := 0
	for key := range must(first.LoadTable(t.Context(), orders)).Properties() {
		if strings.HasPrefix(key, "key.") {
			set++
		}
	}
	if set != writers*commits {
		t.Errorf("%d of %d commits remain", set, writers*commits)
	}
	if kept := must(filepath.Glob(dir + "/shop/*/metadata/*")); len(kept) != 21 {
		t.Errorf("%d files of metadata remain", len(kept))
	}
}
