package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestRolloutWithTheLedgerInKafka(t *testing.T) {
	t.Parallel()
	e2e.CheckRollout(e2e.NewJob(t, e2e.FakeBrokers(t),
		e2e.CountingFile("ledger: {kafka: {brokers: BROKERS, lease: 60s}}")))
}

func TestAHeldProcessServesTheCommittedData(t *testing.T) {
	t.Parallel()
	const text = `pipeline: counting
batch: {max_records: 1}
sources:
  lenient: {file: {paths: [lenient.txt]}, decode: json, types: {value: int}, on_bad_record: skip}
  strict: {SOURCE, decode: json, types: {value: int}}
streams:
  counts: {from: [lenient, strict], steps: [{group_by: value}, {aggregate: {n: count()}}]}
`
	records := []string{`{"value":1}`, `{"value":1}`, `{"value":"culprit"}`, `{"value":2}`}
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", records...)
	for _, source := range []string{"file: {paths: [in.txt]}", "kafka: {brokers: BROKERS, topics: [t]}"} {
		j := e2e.NewJob(t, b, strings.Replace(text, "SOURCE", source, 1))
		j.Put("in.txt", e2e.Lines(records...))
		j.Put("lenient.txt", "skipped\n")
		for range 2 { // the second process fails before it commits
			p := j.Holding()
			p.AwaitStop(batch.CodeBadRecord)
			p.AwaitRows("1,2")
			for path, want := range map[string]string{"batches": `"txid":2`, "rejected": "skipped", "offsets": `"committed":2`} {
				if status, body := p.Get("/api/v1/" + path); status != http.StatusOK || !strings.Contains(body, want) {
					t.Errorf("%s: %d, want %s in %s", path, status, want, body)
				}
			}
			j.Eventually(func() bool { return p.Status().LastError.Record != nil })
			if st := p.Status(); st.Committed < 2 || st.LastError.Record.Value.Text != records[2] {
				t.Errorf("txid %d, the record %+v", st.Committed, st.LastError.Record.Value)
			}
			p.Terminate(4)
		}
	}
}
