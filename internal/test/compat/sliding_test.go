//go:build !record

package compat

import "testing"

// The rows that the release has stored for the open windows must not be filled a second time.
func TestAViewOfSlidingWindowsGetsAReaderDuringItsUpgrade(t *testing.T) {
	t.Parallel()
	w := unpack(t, "2442aadc/retired-sql")
	w.grow(w.Pipeline, []byte("CREATE MATERIALIZED VIEW busy AS SELECT * FROM last_hour WHERE n > 2;\n"))
	w.withoutInput("migrate PIPELINE")
	w.resume()
	w.expectViewsOfANewPipeline("last_hour", "busy")
}

func TestARemovedViewReturnsWithItsDistinctValues(t *testing.T) {
	t.Parallel()
	for _, emit := range []string{"final", "updates"} {
		t.Run(emit, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "2442aadc/retired-sql")
			w.grow(w.Pipeline, []byte("CREATE MATERIALIZED VIEW removed WITH (emit = '"+emit+`') AS
				SELECT window_start, count(DISTINCT item) AS items
				FROM sales, hop(at, interval '10 minutes', interval '1 hour') GROUP BY 1;`))
			w.withoutInput("migrate PIPELINE --accept")
			w.resume()
			w.expectViewsOfANewPipeline("last_hour", "removed")
		})
	}
}
