package remedies

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// withManyWindows returns a project with a sale in each of more windows than its memory can list.
func withManyWindows(t *testing.T, from time.Time) *project {
	p := newProject(t, "p.sql", "SET memory_limit = '64MiB'; SET batch.max_records = 10000;"+salesInSQL)
	p.edit("1 hour", "1 second")
	var lines strings.Builder
	for i := range 60_000 {
		fmt.Fprintf(&lines, `{"k":"a","at":%q}`+"\n", from.Add(time.Duration(i)*time.Second).Format(time.RFC3339))
	}
	p.write("in.jsonl", lines.String())
	return p
}

func TestRemedyForBatchTooLargeWithWindowsOfFutureRows(t *testing.T) {
	p := withManyWindows(t, time.Now().AddDate(50, 0, 0))
	p.run().fails(batch.CodeBatchTooLarge).says("hourly").says("option future to 1h")
	p.edit("event_time = 'at'", "event_time = 'at', future = '1h'")
	p.write("in2.jsonl", salesAt("09:00:00", "09:00:01"))
	p.run().succeeds()
}

func TestRemedyForBatchTooLargeWithWindowsOfALongFile(t *testing.T) {
	p := withManyWindows(t, time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC))
	p.run().fails(batch.CodeBatchTooLarge).says("open windows").says("option lateness")
	p.edit("event_time = 'at'", "event_time = 'at', lateness = '0s'")
	p.continuesWith("a,59999")
}
