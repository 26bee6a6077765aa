package remedies

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// exportByShop returns a sale in each hour of a day for each of three shops, and a last line that closes the day.
func exportByShop() (lines string) {
	for _, shop := range []string{"a", "b", "c"} {
		for hour := range 24 {
			lines += fmt.Sprintf(`{"k":%q,"at":"2026-03-02T%02d:30:00Z"}`+"\n", shop, hour)
		}
	}
	return lines + `{"k":"a","at":"2026-03-03T00:00:00Z"}` + "\n"
}

func (p *project) gzipped(text string) string {
	p.t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	p.check(err)
	p.check(w.Close())
	return b.String()
}

func TestNoRecordOfAnUnsortedFileIsLate(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"plain", "compressed", "without a last line end"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", "SET batch.max_records = 10;"+salesInSQL)
			switch text := exportByShop(); form {
			case "compressed":
				p.write("in.jsonl", p.gzipped(text))
			case "plain":
				p.write("in.jsonl", text)
			default:
				last := strings.LastIndex(text, "{")
				p.write("in.jsonl", text[last:]+strings.TrimSuffix(text[:last], "\n"))
			}
			p.continuesWith("a,24 b,24 c,24")
			p.hasRejected("")
			p.command("migrate", "--rebuild-all", "--yes").succeeds()
			p.continuesWith("a,24 b,24 c,24")
		})
	}
}

func TestTheWatermarkOfAnUnsortedFileRisesInSteps(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", "SET batch.max_records = 10; SET batch.max_pending = 1;"+salesInSQL)
	p.write("in.jsonl", exportByShop())
	p.continuesWith("a,24 b,24 c,24")
	marks := map[string]bool{}
	for entries := json.NewDecoder(strings.NewReader(p.command("ledger", "--format", "json").succeeds().out)); entries.More(); {
		var e struct{ Watermarks []struct{ Time string } }
		p.check(entries.Decode(&e))
		for _, w := range e.Watermarks {
			marks[w.Time] = true
		}
	}
	if len(marks) < 7 {
		t.Errorf("a file of eight batches has raised the watermark to %v", marks)
	}
}

const shortLedger = "SET ledger.retention.age = '0s'; SET ledger.retention.batches = 2;"

func TestAnUnsortedFileIsRebuiltAfterTheLedgerIsTrimmed(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", "SET batch.max_records = 10;"+shortLedger+salesInSQL)
	p.write("in.jsonl", exportByShop())
	p.continuesWith("a,24 b,24 c,24")
	p.continuesWith("a,24 b,24 c,24")
	p.command("migrate", "--rebuild-all", "--from-input", "--yes").succeeds()
	p.continuesWith("a,24 b,24 c,24")
}
