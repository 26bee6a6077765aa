//go:build realiceberg

package icebergsink

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/icebergtest"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestSparkCompactsBesideTheSink(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it needs a full run, which fetches Spark")
	}
	catalog := testenv.Iceberg(t)
	spark := icebergtest.StartSpark(t, catalog)
	eachKind(t, func(r *rig) {
		r = newRig(r.T, func(c *Config) {
			*c = r.cfg
			c.Catalog = catalog
			c.Table = fmt.Sprintf("sink.t%d", rand.Uint64())
		})
		call := func(procedure, arguments string) string {
			return spark.Run(r, fmt.Sprintf("CALL lake.system.%s(table => '%s'%s)", procedure, r.cfg.Table, arguments))[0]
		}
		compact := func() {
			const all = ", options => map('rewrite-all', 'true')"
			if result := call("rewrite_data_files", all); strings.Contains(result, `"rewritten_data_files_count":0`) {
				r.Fatalf("Spark has compacted nothing: %s", result)
			}
			call("rewrite_position_delete_files", all)
			call("rewrite_manifests", "")
		}
		judge := func() {
			r.Helper()
			r.judge()
			r.equal(spark.Run(r, "SELECT city, id, n FROM lake."+r.cfg.Table), slices.Collect(maps.Values(r.rows)))
		}
		r.start()
		r.deliver(r.changes(200, 300))
		r.deliver(r.changes(20, 300))
		judge()

		must(r, r.sink.Prepare(r.Context(), r.next(r.changes(20, 300))))
		compact() // moves the rows that the prepared commit deletes
		must(r, r.sink.Commit(r.Context()))
		judge()

		compact()
		call("expire_snapshots", ", older_than => TIMESTAMP '2999-01-01 00:00:00'")
		for range 10 { // the sink now compacts Spark's files
			r.deliver(r.changes(60, 300))
		}
		r.start()
		r.deliver(r.changes(20, 300))
		judge()
	})
}
