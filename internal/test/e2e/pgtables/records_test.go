//go:build realsql

package pgtables_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestPostgresShowsRecordsAsJSON(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "")
	p := r.Spawn("run", "--listen", "127.0.0.1:0")
	p.Becomes("it runs", func(st *server.Status) bool { return len(st.Databases) == 1 })
	_, records := p.Get("/api/v1/batches/1/records")
	r.Tells(records, `\"op\":\"set\"`, `\"customer\":\"c1\"`)
}
