package filesink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// step is one entry of the journal. It describes the sink's state after a claim, a commit or a call of Forget.
type step struct {
	Version  int         `json:"tridentd"`
	Pipeline string      `json:"pipeline"`
	Sink     string      `json:"sink"`
	Run      string      `json:"run,omitempty"` // distinguishes processes that write the same step
	Number   uint64      `json:"step"`
	Epoch    batch.Epoch `json:"epoch"`
	Txid     batch.Txid  `json:"txid"`
	Chain    string      `json:"chain"` // 16 hexadecimal digits
	// PartEpoch and PartRun are the epoch and run that staged the files of Txid.
	PartEpoch batch.Epoch `json:"part_epoch"`
	PartRun   string      `json:"part_run,omitempty"`
	// Round is how often the sink has started over.
	Round int `json:"round,omitempty"`
	// Files are the relative, slash-separated names of Txid's files. File i was staged as part i.
	Files []string `json:"files,omitempty"`
	// Entry is the number of the manifest's last entry. If the step has Contents, that entry lists Files.
	Entry uint64 `json:"entry,omitempty"`
	// Contents describes each of Files. It is empty in steps that were written before manifests existed.
	Contents []content `json:"contents,omitempty"`
	// First is set if the sink is paced. It is the first batch whose rows are in Files.
	First batch.Txid `json:"first_txid,omitempty"`
	// Waiting is set only by versions up to d9b0645f3. It describes committed rows that are not in a file yet.
	Waiting *waiting `json:"waiting,omitempty"`
	// Bare is set if the step only changes the progress.
	Bare bool `json:"bare,omitempty"`
	// PacedByDefault is set unless the journal was begun by a version whose default was a file for each batch.
	PacedByDefault bool `json:"paced_by_default,omitempty"`
}

// content holds a file's row count, size and checksum.
type content struct {
	Records int64  `json:"records"`
	Bytes   int64  `json:"bytes"`
	SHA256  string `json:"sha256"` // 64 hexadecimal digits
}

// stepVersion is the format version of a step. Readers accept later versions, which only add fields.
const stepVersion = 1

func hex(chain uint64) string { return fmt.Sprintf("%016x", chain) }

func (st *step) progress() (sink.Progress, error) {
	if st.Number == 0 {
		return sink.Progress{}, nil
	}
	chain, err := strconv.ParseUint(st.Chain, 16, 64)
	if err != nil {
		return sink.Progress{}, damaged(st.Number, fmt.Errorf("its digest is %q", st.Chain))
	}
	return sink.Progress{Txid: st.Txid, Epoch: st.Epoch, Chain: chain}, nil
}

func damaged(number uint64, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "progress", fmt.Errorf("step %d of the journal: %w", number, err),
		phrase.Of("restore the directory, or remove the sink's subdirectory of %s there and %s; to write all output again, "+
			"move the directory away and %s", hiddenDir, cmdline.ResetSink("SINK").Run(), cmdline.StartOver))
}

// parseStep decodes and validates step n. It rejects file names that lead out of the sink's directory.
func parseStep(n uint64, b []byte) (step, error) {
	var st step
	if err := json.Unmarshal(b, &st); err != nil {
		return step{}, damaged(n, err)
	}
	if st.Version < 1 || st.Number != n || st.Round < 0 {
		return step{}, damaged(n, fmt.Errorf("it says that it is step %d of version %d", st.Number, st.Version))
	}
	if len(st.Contents) > 0 && (len(st.Contents) != len(st.Files) || st.Entry == 0) {
		return step{}, damaged(n, fmt.Errorf("it has %d files, and describes %d as entry %d", len(st.Files), len(st.Contents), st.Entry))
	}
	for _, f := range st.Files {
		if !isFolder(f) {
			return step{}, damaged(n, fmt.Errorf("%q is not a file of this sink", f))
		}
	}
	if st.Waiting != nil {
		if err := st.Waiting.check(); err != nil {
			return step{}, damaged(n, err)
		}
	}
	return st, nil
}

// journal is a directory of steps, numbered consecutively from 1. Only the latest are kept.
type journal struct {
	place place
	dir   string
	run   string // the ID of this process; see Sink.run
}

// kept is the number of recent steps that the journal retains.
const kept = 16

var errTaken = errors.New("the next step of its journal already exists")

func (j *journal) name(number uint64) string { return path.Join(j.dir, numbered(number)) }

// numbered returns the name of file n. The number is padded with zeros, so that names sort in numeric order.
func numbered(n uint64) string { return fmt.Sprintf("%020d.json", n) }

// numbers lists the numbered files of a directory, in order.
func numbers(ctx context.Context, p place, dir string) ([]uint64, error) {
	names, err := p.names(ctx, dir)
	if err != nil {
		return nil, err
	}
	var all []uint64
	for _, name := range names {
		text, ok := strings.CutSuffix(name, ".json")
		if !ok {
			continue
		}
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all, nil
}

// last returns the latest step; the zero step if there is none.
func (j *journal) last(ctx context.Context) (step, error) {
	for {
		all, err := numbers(ctx, j.place, j.dir)
		if err != nil || len(all) == 0 {
			return step{}, err
		}
		n := all[len(all)-1]
		b, err := readAll(ctx, j.place, j.name(n))
		if errors.Is(err, fs.ErrNotExist) {
			continue // another process has added steps and trimmed this one since the listing
		}
		if err != nil {
			return step{}, err
		}
		return parseStep(n, b)
	}
}

// readAll reads a small file.
func readAll(ctx context.Context, p place, name string) ([]byte, error) {
	r, err := p.open(ctx, name)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(r)
	return b, errors.Join(err, r.Close())
}

// createSame creates a file exclusively. It also succeeds if the file exists with the same content, because an earlier
// attempt may have created it and lost the response.
func createSame(ctx context.Context, p place, name, aside string, b []byte) error {
	err := p.create(ctx, name, aside, b)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	if there, rerr := readAll(ctx, p, name); rerr == nil && bytes.Equal(there, b) {
		return nil
	}
	return err
}

// take writes st as the step after the given one, unless that step exists, and removes obsolete steps.
func (j *journal) take(ctx context.Context, after uint64, st *step) error {
	st.Version, st.Number = stepVersion, after+1
	b, err := json.Marshal(st)
	if err != nil {
		return err
	}
	err = createSame(ctx, j.place, j.name(st.Number), j.asideName(st.Number, st.Epoch), b)
	if errors.Is(err, fs.ErrExist) {
		return errTaken
	}
	if err != nil {
		return err
	}
	// A process that was paused for long may have recreated a trimmed step.
	all, err := numbers(ctx, j.place, j.dir)
	if err != nil {
		return err
	}
	if len(all) == 0 || all[len(all)-1] != st.Number {
		return errors.Join(errTaken, j.place.remove(ctx, j.name(st.Number)))
	}
	// Trimming old steps is safe, because a process that recreates one fails the check above.
	for _, n := range all[:max(0, len(all)-kept)] {
		j.place.remove(ctx, j.name(n)) //nolint:errcheck // the next step retries
	}
	return nil
}

// asideName returns the name of the temporary file that is used to create a step or a manifest entry.
func (j *journal) asideName(number uint64, epoch batch.Epoch) string {
	return path.Join(j.dir, fmt.Sprintf("%020d.%d.%s%s", number, epoch, j.run, stepExt))
}

const stepExt = ".step"
