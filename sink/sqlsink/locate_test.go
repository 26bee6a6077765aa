package sqlsink

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

func TestSinkThatCannotBeLocatedIsTiedByTheNameOfItsTable(t *testing.T) {
	t.Parallel()
	locate := func(table, content string) (abilities, error) {
		path := filepath.Join(t.TempDir(), "out.db")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := New(Config{Pipeline: "p", Sink: "s", Path: path, Table: table, Columns: []string{"k"}, Key: []string{"k"}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close(context.Background()) })
		return abilities{s}, abilities{s}.Locate(t.Context())
	}
	running, err := locate("totals", "")
	if err != nil {
		t.Fatal(err)
	}
	const unreadable = "this is not a database"
	for _, c := range []struct {
		table, content string
		want           sinkport.Relation
	}{
		{"totals", unreadable, sinkport.Tied},
		{"other", unreadable, sinkport.Unrelated},
		{"totals", "", sinkport.Unrelated},
	} {
		omitted, err := locate(c.table, c.content)
		if got := running.Relation(omitted.Sink); got != c.want {
			t.Errorf("table %s, located with the error %v: got %v, want %v", c.table, err, got, c.want)
		}
	}
}
