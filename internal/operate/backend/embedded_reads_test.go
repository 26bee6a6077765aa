package backend

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

func TestReadersFindARowThatHasScalesInItsKey(t *testing.T) {
	w, add := embed(t, `CREATE TABLE t (fee numeric(6,2))`+fromFile+`
		CREATE MATERIALIZED VIEW v AS SELECT coalesce(fee, 0) AS x FROM t`)
	add(`{"fee": 1}`, `{"fee": 1}`, `{"fee": 16.5}`)
	w.equal("the number of rows", len(readView[struct{ X decimal.Decimal }](w, "v")), 3)
	w.answers("GET states/v/rows?key=16.5", http.StatusOK, "16.5")
	w.answers("GET states/v/download?key=16.5", http.StatusOK, "16.5")
	w.answers("GET states/v?key=16.5", http.StatusOK, "16.5")
}

func TestCatchingUpLeavesAHalfWrittenLine(t *testing.T) {
	w := &world{T: t, reg: prometheus.NewPedanticRegistry()}
	dir := t.TempDir()
	input, err := os.Create(filepath.Join(dir, "in.jsonl"))
	w.check(err)
	t.Cleanup(func() { w.check(input.Close()) })
	file, err := spec.Parse("shop.sql", []byte(`CREATE TABLE t (id int PRIMARY KEY)`+fromFile), spec.Options{Dir: dir})
	w.check(err)
	w.start(engine.FromSpec(file))
	for i, piece := range []string{`{"id":1}` + "\n" + `{"id":2`, "0}\n" + `{"i`, `d":3}` + "\n"} {
		_, err := input.WriteString(piece)
		w.check(err)
		w.check(w.h.WaitCaughtUp(t.Context()))
		w.equal("the number of rows", len(readView[struct{ ID int }](w, "t")), i+1)
	}
}
