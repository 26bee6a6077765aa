package filesink

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Config says where to write. Pipeline, Sink and Dir have no defaults.
type Config struct {
	Pipeline, Sink string
	// Dir is a directory, which is created if missing, or a bucket URL with a prefix.
	Dir string
	// Name is the prefix of file names; the default is Sink. Sinks that share a directory need different names.
	Name   string
	Format Format
	// PartitionBy is as for Target.PartitionBy.
	PartitionBy []string
	// CommitEvery is as for Target.CommitEvery, and nil for the default. It excludes Roll.
	CommitEvery *time.Duration
	Roll        Roll
	Logger      hclog.Logger
}

// Sink writes files. See the package's documentation for what it guarantees.
type Sink struct {
	port
	cfg Config
	log hclog.Logger
	run string // a random ID that distinguishes this process from others

	formula sync.Once // limits warnOfFormula to one warning

	mu       sync.Mutex
	place    place // nil until it is needed
	journal  journal
	manifest manifest
	claimed  bool
	// pacedByDefault is step.PacedByDefault, as Progress has found it. A run may begin although its claim has failed.
	pacedByDefault bool
	at             step  // the last step that this sink has written; valid if claimed
	part           *step // the step that Commit will write; nil if nothing is prepared
}

var _ sink.Sink = (*Sink)(nil)

// New returns a sink. It does no I/O.
func New(cfg Config) (*Sink, error) {
	refuse := func(err error, remedy string) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "file sink", err, remedy)
	}
	if cfg.Dir == "" {
		return nil, refuse(errors.New("dir: none is given"), "set the directory to write to")
	}
	if bucket.Scheme(cfg.Dir) == "file" {
		return nil, refuse(fmt.Errorf("dir: %s: a directory that is opened as a bucket cannot fence a second process", cfg.Dir), "specify the directory as a plain path")
	}
	if err := bucket.Check(cfg.Dir); err != nil {
		return nil, err
	}
	if cfg.Name == "" {
		cfg.Name = cfg.Sink
	}
	if err := errors.Join(cfg.Format.Check(), cfg.checkPace(), cfg.checkPartitioning()); err != nil {
		return nil, refuse(err, "")
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	s := &Sink{cfg: cfg, log: cfg.Logger, run: rand.Text()}
	s.port = sinkport.New(s, abilities{s})
	return s, nil
}

// hiddenDir holds the journal and the staged files. Readers skip it, because its name begins with a dot.
const hiddenDir = ownoutput.ProgressDir

// open opens the sink's directory or bucket, unless it is already open.
func (s *Sink) open(ctx context.Context) error {
	if s.place != nil {
		return nil
	}
	p, err := placeOf(ctx, s.cfg.Dir)
	if err != nil {
		return err
	}
	s.in(p)
	return nil
}

func (s *Sink) in(p place) {
	s.place = p
	s.journal = journal{place: p, dir: path.Join(hiddenDir, s.cfg.Pipeline+"."+s.cfg.Sink), run: s.run}
	s.manifest = manifest{place: p, dir: path.Join(ManifestDir, s.cfg.Name)}
}

// failure wraps an I/O error in a transient *batch.Error with a remedy. It returns nil and a *batch.Error unchanged.
func (s *Sink) failure(op string, err error) error {
	if _, ok := errors.AsType[*batch.Error](err); ok || err == nil {
		return err
	}
	where := "the sink's folder"
	if s.place != nil {
		where = "the " + s.place.String()
	}
	code, remedy := batch.CodeUnavailable, "see to "+where
	switch {
	case errors.Is(err, fs.ErrPermission):
		code, remedy = batch.CodeUnauthorized, "let this user write in "+where
	case platform.IsDiskFull(err):
		code, remedy = batch.CodeStoreFull, "make room in "+where
	}
	return batch.NewError(batch.Transient, code, op, err, remedy)
}

// Progress implements sink.Sink.
func (s *Sink) Progress(ctx context.Context) (sink.Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.open(ctx)
	var last step
	if err == nil {
		last, err = s.journal.last(ctx)
	}
	if err != nil {
		return sink.Progress{}, s.failure("reading the progress", err)
	}
	s.pacedByDefault = last.Number == 0 || last.PacedByDefault
	return last.progress()
}

// Claim implements sink.Sink.
func (s *Sink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.claimed, s.part = false, nil
	p, err := s.claim(ctx, epoch)
	if err != nil {
		return sink.Progress{}, s.failure("claim", err)
	}
	s.claimed = true
	return p, nil
}

func (s *Sink) claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	if err := s.open(ctx); err != nil {
		return sink.Progress{}, err
	}
	if err := s.place.ready(ctx, s.journal.dir); err != nil {
		return sink.Progress{}, err
	}
	for {
		last, err := s.journal.last(ctx)
		if err != nil {
			return sink.Progress{}, err
		}
		if last.Epoch > epoch {
			return sink.Progress{}, sink.Deposed(s.place.String(), last.Epoch, epoch)
		}
		// A crash may have left the files of the last step unpublished. Publish them before writing another step.
		if err := s.publish(ctx, &last, epoch, false); err != nil {
			return sink.Progress{}, err
		}
		next := last
		next.Pipeline = s.cfg.Pipeline
		next.Sink = s.cfg.Sink
		next.Run = s.run
		next.Epoch = epoch
		if last.Number == 0 {
			next.Chain = hex(0)
			next.PacedByDefault = true
		}
		if last.Entry == 0 {
			if next.Entry, err = s.manifest.last(ctx); err != nil { // a manifest can outlive its journal
				return sink.Progress{}, err
			}
		}
		switch err := s.journal.take(ctx, last.Number, &next); {
		case errors.Is(err, errTaken):
			continue
		case err != nil:
			return sink.Progress{}, err
		}
		s.at = next
		if err := s.sweep(ctx, epoch); err != nil {
			return sink.Progress{}, err
		}
		if err := s.publishPieces(ctx); err != nil {
			return sink.Progress{}, err
		}
		return next.progress()
	}
}

// partName returns the name under which file i of a step is staged until it is published.
func (s *Sink) partName(st *step, i int) string {
	name := fmt.Sprintf("%020d.%d", st.Txid, st.PartEpoch)
	if st.PartRun != "" {
		name += "." + st.PartRun
	}
	if i > 0 {
		name += fmt.Sprintf(".%d", i)
	}
	return path.Join(s.journal.dir, name+partExt)
}

const partExt = ".part"

// isAbandoned reports whether a staged file is abandoned: it was written under a lower epoch, or by this process.
func (s *Sink) isAbandoned(name string, epoch batch.Epoch) bool {
	fields := strings.Split(name, ".") // number, epoch, run …
	if len(fields) < 3 {
		return true
	}
	e, err := strconv.ParseUint(fields[1], 10, 64)
	return err != nil || batch.Epoch(e) < epoch || batch.Epoch(e) == epoch && fields[2] == s.run
}

// fileName returns the relative, slash-separated name of a batch's file in a directory. Files written after the sink
// has started over sort after the existing ones.
func (s *Sink) fileName(folder string, st *step, f *Format) string {
	name := s.cfg.Name
	if st.Round > 0 {
		name += fmt.Sprintf("-r%04d", st.Round)
	}
	if st.First > 0 {
		name += fmt.Sprintf("-%020d", st.First)
	}
	return path.Join(folder, fmt.Sprintf("%s-%020d%s", name, st.Txid, f.extension()))
}

// files lists the names of a step's files.
func (s *Sink) files(st *step) []string {
	if len(st.Files) > 0 || st.Txid == 0 || st.Waiting != nil || st.Bare {
		return st.Files
	}
	return []string{fmt.Sprintf("%s-%020d.jsonl", s.cfg.Name, st.Txid)} // of a step from before files had subdirectories and formats
}

// publish moves the staged files of a committed step to their final names, and lists them in the manifest. It can be
// repeated. If mustExist is set, this process has just staged the files, and it is an error if one has disappeared. A
// claim does not set it, because readers may have removed files that were published long ago.
func (s *Sink) publish(ctx context.Context, st *step, epoch batch.Epoch, mustExist bool) error {
	var moves []move
	for i, name := range s.files(st) {
		moves = append(moves, move{s.partName(st, i), name})
	}
	gone, err := s.place.publish(ctx, moves)
	if err != nil {
		return err
	}
	if mustExist {
		for _, m := range gone { // a process that has since claimed the sink may have published them
			if there, err := s.place.has(ctx, m.to); err != nil || !there {
				return errors.Join(fmt.Errorf("the staged file of txid %d is missing", st.Txid), err)
			}
		}
	}
	return s.manifest.add(ctx, st, s.journal.asideName(st.Number, epoch))
}

// sweep removes staged files that were never committed, and pieces that have been published. It keeps the files
// of any process that has claimed the sink in the meantime.
func (s *Sink) sweep(ctx context.Context, epoch batch.Epoch) error {
	names, err := s.place.names(ctx, s.journal.dir)
	if err != nil {
		return err
	}
	waits := s.at.Waiting.pieces()
	for _, name := range names {
		if ext := path.Ext(name); ext != partExt && ext != stepExt && ext != pieceExt {
			continue
		}
		if !s.isAbandoned(name, epoch) || slices.Contains(waits, name) {
			continue
		}
		if err := s.place.remove(ctx, path.Join(s.journal.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

var errUnclaimed = errors.New("the sink isn't claimed")

// Streamer implements sink.Streamer.
func (s *Sink) Streamer() sink.Streamer { return s }

// Prepare implements sink.Sink.
func (s *Sink) Prepare(ctx context.Context, out *sink.Output) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed {
		return s.failure("prepare", errUnclaimed)
	}
	st := s.next(out.Epoch, out.Txid, hex(out.Chain))
	st.First = out.First
	format := s.cfg.Format.withoutColumns(s.cfg.PartitionBy)
	if out.First != 0 && out.Stream != nil { // the file of a single batch must not depend on the memory limit
		format.room = out.Stream.Room
	}
	if err := s.writeFiles(ctx, st, format, byFolder(out, s.cfg.folderOf())); err != nil {
		return s.failure("writing the batch", err)
	}
	s.part = st
	return nil
}

// next returns a new step, without files, to follow s.at.
func (s *Sink) next(epoch batch.Epoch, txid batch.Txid, chain string) *step {
	return &step{
		Pipeline: s.cfg.Pipeline, Sink: s.cfg.Sink, Run: s.run, Epoch: epoch, Txid: txid, Chain: chain,
		PartEpoch: epoch, PartRun: s.run, Round: s.at.Round, Entry: s.at.Entry, PacedByDefault: s.at.PacedByDefault,
	}
}

// writeFiles stages a file for each directory, and records them in st.
func (s *Sink) writeFiles(ctx context.Context, st *step, f Format, all folders) error {
	f.onFormula = s.warnOfFormula
	err := all(func(folder string, rows feed) error { return s.writeFile(ctx, st, &f, folder, rows) })
	if len(st.Files) == 0 {
		st.Bare = true
	} else {
		st.Entry++
	}
	return err
}

func (s *Sink) writeFile(ctx context.Context, st *step, f *Format, folder string, rows feed) error {
	name := s.fileName(folder, st, f)
	switch there, err := s.place.has(ctx, name); {
	case err != nil:
		return err
	case there:
		return s.unlessOvertaken(ctx, batch.NewError(batch.Permanent, batch.CodeSinkDiffers, "write", fmt.Errorf("%s has a file %s that is not in the sink's journal", s.place, name),
			"move the files of earlier runs away, or use an empty directory: the sink never overwrites a published file"))
	}
	var c content
	err := s.place.write(ctx, s.partName(st, len(st.Files)), func(w io.Writer) error {
		m := &measured{w: w, sum: sha256.New()}
		n, err := f.write(m, rows)
		c = content{Records: n, Bytes: m.bytes, SHA256: fmt.Sprintf("%x", m.sum.Sum(nil))}
		return err
	})
	if err != nil {
		return err
	}
	st.Files = append(st.Files, name)
	st.Contents = append(st.Contents, c)
	return nil
}

// unlessOvertaken returns the error wrong, which reports an unexpected or missing file. If another process has claimed
// the sink, that explains the file, so it reports the lost claim instead.
func (s *Sink) unlessOvertaken(ctx context.Context, wrong error) error {
	switch last, err := s.journal.last(ctx); {
	case err != nil:
		return err
	case last.Number > s.at.Number:
		return s.overtaken()
	}
	return wrong
}

func (s *Sink) overtaken() error {
	return fmt.Errorf("another process has claimed the %s: %w", s.place, errTaken)
}

// measured is a writer that counts and hashes the bytes that pass through it.
type measured struct {
	w     io.Writer
	sum   hash.Hash
	bytes int64
}

func (m *measured) Write(b []byte) (int, error) {
	n, err := m.w.Write(b)
	m.sum.Write(b[:n])
	m.bytes += int64(n)
	return n, err
}

// write writes a file, and counts its rows.
func (f *Format) write(to io.Writer, from feed) (n int64, err error) {
	w, err := f.begin(to)
	if err != nil {
		return 0, err
	}
	if err := from(func(r *sink.Record) error { n++; return w.add(r) }); err != nil {
		return 0, err
	}
	return n, w.end()
}

// isFolder reports whether a slash-separated name is a subdirectory with no hidden component.
func isFolder(name string) bool {
	return filepath.IsLocal(filepath.FromSlash(name)) && path.Clean(name) == name && !strings.HasPrefix(name, ".") && !strings.Contains(name, "/.")
}

// Commit implements sink.Sink.
func (s *Sink) Commit(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.part
	if !s.claimed || st == nil {
		return s.failure("commit", errUnclaimed)
	}
	s.part, s.claimed = nil, false // a failed commit requires a new claim
	if err := s.decide(ctx, st); err != nil {
		return err
	}
	s.claimed = true
	return nil
}

// decide commits a step by writing it to the journal, and then publishes its files.
func (s *Sink) decide(ctx context.Context, st *step) error {
	if err := s.journal.take(ctx, s.at.Number, st); err != nil {
		if errors.Is(err, errTaken) {
			err = s.overtaken()
		}
		return s.failure("commit", err)
	}
	if err := s.publish(ctx, st, st.Epoch, true); err != nil {
		return s.failure("publishing the file", err)
	}
	s.at = *st
	return nil
}

// Abort implements sink.Sink.
func (s *Sink) Abort(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.part == nil {
		return s.failure("abort", errUnclaimed)
	}
	s.part = nil
	return s.failure("abort", s.sweep(ctx, s.at.Epoch))
}

// Forget implements sink.Sink.
func (s *Sink) Forget(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.claimed {
		return s.failure("forget", errUnclaimed)
	}
	s.claimed = false // a failure requires a new claim
	st := s.next(s.at.Epoch, 0, hex(0))
	st.Round++
	if err := s.journal.take(ctx, s.at.Number, st); err != nil {
		return s.failure("forget", err)
	}
	s.claimed, s.at = true, *st
	return nil
}

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.place == nil {
		return nil
	}
	p := s.place
	s.place = nil
	s.part = nil
	s.claimed = false
	return p.close()
}
