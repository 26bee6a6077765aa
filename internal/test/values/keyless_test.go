package values

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keylessStep is a step of RecordKeyless.java.
type keylessStep struct {
	name    string
	records []*kgo.Record
	counts  string // in the database, after the step
}

func keylessSteps(t *testing.T) (steps []keylessStep) {
	file, err := os.Open("testdata/keyless.gz")
	check(t, err)
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	check(t, err)
	text, err := io.ReadAll(unpacked)
	check(t, err)
	var records []*kgo.Record
	for line := range strings.Lines(string(text)) {
		head, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if name, isStep := strings.CutPrefix(head, "="); isStep {
			steps, records = append(steps, keylessStep{name, records, rest}), nil
			continue
		}
		run := kgo.RecordHeader{Key: "__debezium.context.runId", Value: []byte(head)}
		records = append(records, &kgo.Record{Topic: "rows", Value: []byte(rest), Headers: []kgo.RecordHeader{run}})
	}
	return steps
}

func (s keylessStep) lines() (text string) {
	for _, r := range s.records {
		text += string(r.Value) + "\n"
	}
	return text
}

func keylessPipeline(connector string) string {
	return "CREATE TABLE tags (post int, tag text) WITH (format = 'debezium', snapshots = 'whole', " + connector + ");"
}

// expectKeyless runs the pipeline after a step. It must print the given text, or nothing if that is empty.
func expectKeyless(p project, connector string, s keylessStep, status int, message string) {
	p.t.Helper()
	out := p.run(status, keylessPipeline(connector))
	if !strings.Contains(out, message) || message == "" && strings.Contains(out, "primary key") {
		p.t.Errorf("%s: the output should have %q:\n%s", s.name, message, out)
	}
}

func expectCounts(p project, s keylessStep) {
	p.t.Helper()
	out := p.exits(0, "query", "--sql", `SELECT '<' || string_agg(tag || ':' || n, ' ' ORDER BY tag) || '>'
		FROM (SELECT coalesce(tag, 'null') AS tag, count(*) AS n FROM tags GROUP BY 1) t`)
	if !strings.Contains(out, "<"+s.counts+">") {
		p.t.Errorf("%s: want %s:\n%s", s.name, s.counts, out)
	}
}

func TestKeylessTableInKafka(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	client, connector := b.client(), fmt.Sprintf("connector = 'kafka', brokers = '%s', topics = 'rows'", b.addr)
	messages := map[string]string{
		"copy": "equal events", "replay": "equal events", "replay within a copy": "repeated events",
		"incremental snapshot": "use a blocking snapshot",
	}
	for _, s := range keylessSteps(t) {
		check(t, client.ProduceSync(t.Context(), s.records...).FirstErr())
		status := 0
		if s.name == "incremental snapshot" {
			status = exitBadRecord
		}
		expectKeyless(p, connector, s, status, messages[s.name])
		expectCounts(p, s)
	}
}

// Files have no headers, so nothing shows that the connector has restarted within a COPY.
func TestKeylessTableInFiles(t *testing.T) {
	t.Parallel()
	const connector = "connector = 'file', paths = '*.jsonl', \"order\" = 'name'"
	p, steps := newProject(t), keylessSteps(t)
	within := slices.IndexFunc(steps, func(s keylessStep) bool { return s.name == "replay within a copy" })
	for i, s := range steps[:within] {
		p.write(fmt.Sprint(i, ".jsonl"), s.lines())
	}
	p.run(0, keylessPipeline(connector))
	expectCounts(p, steps[within-1])

	p.write("within.jsonl", steps[within].lines())
	expectKeyless(p, connector, steps[within], 0, "equal events")
	p.write("snapshot.jsonl", steps[within+1].lines())
	expectKeyless(p, connector, steps[within+1], 0, "")
	expectCounts(p, steps[within+1])

	p.write("late.jsonl", steps[2].lines())
	expectKeyless(p, connector, steps[2], exitBadRecord, "one file or topic")
}

func TestKeylessTableWithoutSequence(t *testing.T) {
	t.Parallel()
	p, sequence, text := newProject(t), regexp.MustCompile(`"sequence":"\[[^]]*]",`), ""
	for _, s := range keylessSteps(t) {
		text += sequence.ReplaceAllString(s.lines(), "")
		if s.name == "replay" {
			p.write("tags.jsonl", text)
			expectKeyless(p, "connector = 'file', paths = 'tags.jsonl'", s, exitBadRecord, "has no source.sequence")
			p.run(0, "SET on_bad_record = 'skip';"+keylessPipeline("connector = 'file', paths = 'tags.jsonl'"))
			expectCounts(p, s)
			return
		}
	}
	t.Fatal("the recording has no replay")
}

// exitBadRecord is the exit status of a run that a bad record has stopped.
const exitBadRecord = 4
