package compat

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kfake"
)

// patience bounds one command. It only keeps a hang from lasting until the timeout of the whole test binary.
const patience = 3 * time.Minute

// The entries of a fixture's archive.
const (
	workDir      = "work"           // the working directory: pipeline, input, data directory, sinks
	moreDir      = "more"           // what is appended to the input files, by their base names, or by round and base name
	manifestFile = "manifest.json"  // a manifest
	dataDir      = "tridentd-data"  // within workDir
	exportFile   = "stored.tar.zst" // within workDir: an exported savepoint of the stored txid
)

// manifest says how to use a fixture, and what the release printed for it.
type manifest struct {
	Program  string     // a key of programs
	Pipeline string     // the pipeline's file or name
	Rounds   [][]string // for each run that resumes, the input files that grow before it

	Txid     string // the last committed txid of the stored data
	Verified string // the numbers of batches and records that replay --verify reported
	Stored   tables // the rows of the stored data
	Resumed  tables // the rows after all rounds

	// Failing has the error of each view that has a failing row in the stored data. Resuming corrects these rows.
	Failing map[string]string
	// Suspended names a view that is suspended in the stored data. The run that resumes must fill it again.
	Suspended string
	// Volatile lists, by table, the columns that depend on the clock or the seed of a resumed batch.
	Volatile map[string][]string
	// Expiring is true if closed windows have the default retention, so that a later run may drop them.
	Expiring bool
}

// workspace is a directory in which a program runs one pipeline.
type workspace struct {
	manifest
	t    *testing.T
	name string // that of the fixture, such as "f7d0d45/orders-go", or empty
	root string
	env  []string // additional variables for the program

	executable string         // runs instead of the test binary, if it is set
	broker     *kfake.Cluster // nil unless the fixture needs Kafka
}

// unpack is unpackAsRecorded, and adds the settings that keep the meaning of the pipeline's file.
func unpack(t *testing.T, name string) *workspace {
	t.Helper()
	w := unpackAsRecorded(t, name)
	if extension := path.Ext(w.Pipeline); extension == ".sql" || extension == ".yaml" {
		file := w.path(w.Pipeline)
		writeFile(t, file, withSettings(t, path.Dir(name)+"/"+path.Base(w.Pipeline), readFile(t, file)))
	}
	return w
}

// unpackAsRecorded extracts a fixture, such as "f7d0d45/orders-go", into a temporary directory.
func unpackAsRecorded(t *testing.T, name string) *workspace {
	t.Helper()
	w := &workspace{t: t, name: name, root: t.TempDir()}
	unpacked, err := zstd.NewReader(bytes.NewReader(readFile(t, "testdata", name+".tar.zst")))
	check(t, err)
	defer unpacked.Close()
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
		path := filepath.Join(w.root, header.Name)
		if header.Typeflag == tar.TypeDir {
			check(t, os.MkdirAll(path, 0o750))
			continue
		}
		content, err := io.ReadAll(archive)
		check(t, err)
		writeFile(t, path, content)
	}
	check(t, json.Unmarshal(readFile(t, w.root, manifestFile), &w.manifest))
	w.startKafka()
	return w
}

// path returns the absolute path of a file in the working directory.
func (w *workspace) path(name ...string) string {
	return filepath.Join(append([]string{w.root, workDir}, name...)...)
}

// command prepares the program to run in the working directory. The argument PIPELINE stands for the pipeline.
func (w *workspace) command(args ...string) *exec.Cmd {
	w.t.Helper()
	self, err := os.Executable()
	check(w.t, err)
	args = slices.Clone(args)
	if i := slices.Index(args, "PIPELINE"); i >= 0 {
		args[i] = w.Pipeline
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	w.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, cmp.Or(w.executable, self), args...)
	cmd.Args[0] = "tridentd" // advice names the executable
	cmd.Dir = w.path()
	cmd.Env = append(cmd.Environ(), programVar+"="+w.Program,
		"TRIDENTD_DATA_DIR=", "READINGS_DIR=", "GORACE=atexit_sleep_ms=0")
	cmd.Env = append(cmd.Env, w.env...)
	if w.broker != nil {
		cmd.Env = append(cmd.Env, "KAFKA_BROKERS="+w.broker.ListenAddrs()[0])
	}
	return cmd
}

// exits runs a command line, which must end with the exit code, and returns its standard output and error.
func (w *workspace) exits(code int, line string) (stdout, stderr string) {
	w.t.Helper()
	return w.exitsWith(code, strings.Fields(line)...)
}

// exitsWith is exits for arguments that may contain spaces.
func (w *workspace) exitsWith(code int, args ...string) (stdout, stderr string) {
	w.t.Helper()
	cmd := w.command(args...)
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if got := cmd.ProcessState.ExitCode(); got != code {
		w.t.Fatalf("%s: exit code %d (%v), want %d\n%s%s", args, got, err, code, &out, &errs)
	}
	return out.String(), errs.String()
}

// do runs a command line that must succeed, and returns its standard output.
func (w *workspace) do(line string) string {
	w.t.Helper()
	stdout, _ := w.exits(0, line)
	return stdout
}

const runLine = "run PIPELINE --until caught-up --listen off"

// verify replays the ledger and returns the numbers of batches and records that the command reports.
func (w *workspace) verify() string {
	w.t.Helper()
	counts, _, _ := strings.Cut(w.do("replay PIPELINE --verify"), ":")
	return counts
}

// resume appends the remaining input and runs the pipeline, round by round. A run that needs a decision fails.
func (w *workspace) resume() {
	w.t.Helper()
	for round, files := range w.Rounds {
		dir := filepath.Join(w.root, moreDir, strconv.Itoa(round))
		if _, err := os.Stat(dir); err != nil { // only a fixture whose files grow more than once has it
			dir = filepath.Dir(dir)
		}
		for _, file := range files {
			w.grow(file, readFile(w.t, dir, filepath.Base(file)))
		}
		if w.Suspended != "" {
			w.runUntilReading(w.Suspended, "")
		}
		w.do(runLine)
	}
}

// grow appends to an input file or topic, or changes the database. It creates a missing file.
func (w *workspace) grow(file string, content []byte) {
	w.t.Helper()
	if strings.HasPrefix(file, databasePrefix) {
		execPostgres(w.t, string(content))
		return
	}
	if topic, ok := strings.CutPrefix(file, topicPrefix); ok {
		w.produce(topic, content)
		return
	}
	before, err := os.ReadFile(w.path(file))
	if !errors.Is(err, os.ErrNotExist) {
		check(w.t, err)
	}
	writeFile(w.t, w.path(file), append(before, content...))
}

// edit replaces a text that the file must contain.
func (w *workspace) edit(file, from, to string) {
	w.t.Helper()
	content := string(readFile(w.t, w.path(file)))
	if !strings.Contains(content, from) {
		w.t.Fatalf("%s does not contain %q", file, from)
	}
	writeFile(w.t, w.path(file), []byte(strings.ReplaceAll(content, from, to)))
}
