package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// CountingTopic is a pipeline that counts the records of topic t by value; settings go to the source.
func CountingTopic(settings string) string {
	return `pipeline: counting
sources:
  lines:
    kafka: {brokers: BROKERS, topics: [t]` + settings + `}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`
}

// WordsOnKafka is a pipeline that counts the records of topic t by value, and keeps its journal in Kafka.
const WordsOnKafka = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
sources: {in: {kafka: {topics: [t]}, decode: string}}
streams: {counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}}
`

// LinesFile is a pipeline that counts the lines of lines.txt by their text.
const LinesFile = `pipeline: counting
sources:
  lines:
    file: {paths: [lines.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`

// CountingFile counts the lines of in.txt by their text. more is appended to the pipeline.
func CountingFile(more string) string {
	return `pipeline: counting
sources:
  lines:
    file: {paths: [in.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
` + more + "\n"
}

// AppendLine adds a line to in.txt without rewriting it, for a job that is running.
func (j *Job) AppendLine(line string) {
	j.T.Helper()
	f, err := os.OpenFile(filepath.Join(j.Dir, "in.txt"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(line + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		j.T.Fatal(err)
	}
}

// Counted returns the rows of the state counts, such as "a4,1".
func (j *Job) Counted() string {
	j.T.Helper()
	code, out, errs := j.Command("query", "counts", "--format", "csv")
	if code != 0 {
		j.T.Fatalf("query: exit %d\n%s", code, errs)
	}
	return strings.Join(strings.Fields(out)[1:], " ")
}

// ResumesWith runs the job, and checks the rows of its state counts.
func (j *Job) ResumesWith(rows ...string) {
	j.T.Helper()
	j.Run(0)
	j.Holds("counts", rows...)
}
