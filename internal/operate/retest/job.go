package retest

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/txstate"
)

// jobVar is the environment variable that has a child's job as JSON.
const jobVar = "TRIDENTD_TEST_JOB"

// The files in job.Dir.
const (
	inputFile  = "input.json"
	reportFile = "report.json"
	callsFile  = "calls"
	outputFile = "output"
)

// job is what a child process is to do.
type job struct {
	Test  string
	Check int
	Dir   string

	// Priming is how the child fills global variables first. It also does so before the test's own runs, which would
	// fill them otherwise.
	Priming priming
	// ChecksFirstRun makes it compare its first run with later ones, also before the test's own runs.
	ChecksFirstRun bool
	// Varies makes it vary the time zone and the clock.
	Varies bool
	// IsUnstable says that the results are known to differ from run to run.
	IsUnstable bool
	// SavesCalls makes it write the calls of functions to callsFile. ComparesCalls makes it compare its own with those.
	SavesCalls, ComparesCalls bool

	hasReported bool // the child has found that its first run differs
}

// report is a child's answer.
type report struct {
	// Fingerprint is that of a run in the child's own time and zone, or 0 if that has failed.
	Fingerprint uint64
	// Difference describes a difference that the child has found.
	Difference string
	// Unchecked names a variation with which the batches have failed, and the failure.
	Unchecked string
	// IsComplete is false if the child has ended before the last variation.
	IsComplete bool
}

// sentInput is a scripted.Input that can be encoded as JSON, which keeps null and empty values apart.
type sentInput struct {
	Sources []sentSource
	Batches []txstate.Entry
	Answers []calls.MemoEntry
}

type sentSource struct {
	ID     string
	Fields []string
	Parts  []memsource.Part
}

func sentOf(in *scripted.Input) *sentInput {
	sent := &sentInput{Batches: in.Batches, Answers: in.Answers.Entries()}
	for id, s := range in.Sources {
		source := sentSource{ID: id, Fields: s.Fields}
		for _, p := range s.Partitions() {
			source.Parts = append(source.Parts, *s.Parts[p])
		}
		sent.Sources = append(sent.Sources, source)
	}
	return sent
}

func (s *sentInput) input() *scripted.Input {
	in := &scripted.Input{Sources: map[string]*memsource.Source{}, Batches: s.Batches}
	in.Answers.Add(s.Answers)
	for _, sent := range s.Sources {
		source := memsource.New(sent.ID)
		source.Fields = sent.Fields
		for _, p := range sent.Parts {
			source.Parts[p.Start.Partition] = &p
		}
		in.Sources[sent.ID] = source
	}
	return in
}

func writeJSON(dir, name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), b, 0o600)
}

func readJSON(dir, name string, v any) error {
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}
