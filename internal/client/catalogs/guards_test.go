package catalogs

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
)

func TestACopiedOrMovedCatalog(t *testing.T) {
	dir := t.TempDir()
	original, copied, moved := filepath.Join(dir, "original"), filepath.Join(dir, "copied"), filepath.Join(dir, "moved")
	c := must(Open(t.Context(), Config{Catalog: original}))
	must(c.CreateTable(t.Context(), orders, schema))
	if err := errors.Join(c.Close(), os.CopyFS(copied, os.DirFS(original)), os.Rename(original, moved)); err != nil {
		t.Fatal(err)
	}
	_, err := open(t, Config{Catalog: moved}).LoadTable(t.Context(), orders)
	wantError(t, err, batch.Permanent, batch.CodeConfiguration, "copied or moved from "+original)

	if err := os.Symlink(moved, original); err != nil { // the remedy
		t.Fatal(err)
	}
	must(open(t, Config{Catalog: moved}).LoadTable(t.Context(), orders))
	must(open(t, Config{Catalog: original}).LoadTable(t.Context(), orders))
	wantError(t, setProperty(t.Context(), open(t, Config{Catalog: copied}), orders, "a"), batch.Permanent, batch.CodeConfiguration, "copied")
}

func TestAllSnapshotsAreLoaded(t *testing.T) {
	for _, layer := range []string{"defaults", "overrides"} {
		m := newMock(t)
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/config" {
				fmt.Fprintf(w, `{%q: {"snapshot-loading-mode": "refs", "prefix": "main"}}`, layer)
				return true
			}
			if r.URL.Query().Get("snapshots") == "refs" || r.URL.Path != "/v1/main/namespaces/shop/tables/orders" {
				t.Errorf("with the mode in %s, the request is %s", layer, r.URL)
			}
			return false
		}
		must(open(t, Config{Catalog: m.URL}).LoadTable(t.Context(), orders))
	}
}

func TestOnlyTheCatalogSaysThatATableIsMissing(t *testing.T) {
	for body, isMissing := range map[string]bool{
		``:                                 false,
		`<html>Not Found</html>`:           false,
		`{"message": "no route matched"}`:  false,
		`{"error": "Not Found"}`:           false,
		`{"type": "NoSuchTableException"}`: true,
		`{"error": {"type": "NoSuchTableException", "code": 404}}`: true,
	} {
		m := newMock(t)
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/config" {
				return false
			}
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, body)
			return true
		}
		c := open(t, Config{Catalog: m.URL})
		_, loadFailure := c.LoadTable(t.Context(), orders)
		for _, err := range []error{loadFailure, setProperty(t.Context(), c, orders, "a")} {
			if err == nil || errors.Is(err, catalog.ErrNoSuchTable) != isMissing || (batch.KindOf(err) == batch.Permanent) != isMissing {
				t.Errorf("the answer %q gives %v", body, err)
			}
		}
	}
}

func TestALocalPathInATableInABucket(t *testing.T) {
	for _, property := range []string{table.WriteDataPathKey, table.WriteMetadataPathKey} {
		m := newMock(t)
		m.properties = iceberg.Properties{property: m.location}
		m.location = "s3://lake/orders"
		_, err := open(t, Config{Catalog: m.URL}).LoadTable(t.Context(), orders)
		wantError(t, err, batch.Permanent, batch.CodeConfiguration, "would go to the local directory")
	}
}

func TestATokenExcludesSigV4(t *testing.T) {
	url := newMock(t).URL
	for _, config := range []Config{{Catalog: url, SigningName: "glue", Token: "x"}, {Catalog: url, SigningName: "glue", Credential: "a:b"}} {
		_, err := Open(t.Context(), config)
		wantError(t, err, batch.Permanent, batch.CodeConfiguration, "both a SigV4 signature and a token")
	}
}

func TestDeniedAccessIsPermanent(t *testing.T) {
	failure := func(cause error) error { return localFailure(&fs.PathError{Op: "open", Path: "data", Err: cause}) }
	for _, cause := range []error{syscall.EACCES, syscall.EROFS} {
		wantError(t, failure(cause), batch.Permanent, batch.CodeUnauthorized, "write access")
	}
	wantError(t, failure(syscall.EIO), batch.Transient, batch.CodeUnavailable, "open data")
}
