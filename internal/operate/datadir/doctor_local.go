package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/cluster"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Free space below littleSpace is a warning, and below noSpace an error. Compactions temporarily need extra space.
const (
	littleSpace = 1 << 30
	noSpace     = 64 << 20
)

// store is the result of checking a data directory.
type store struct {
	findings  []doctor.Finding
	positions []batch.Position // nil: there is no store that can be read
	empty     bool             // the pipeline has not run here
	sinks     storedSinks
	running   bool
	ready     bool              // the process that runs is ready
	standing  *txstate.Standing // to compare with ZooKeeper; nil if it is unknown or changing

	// The databases whose tables are replicated: what a stopped pipeline has saved for them, or how a running one sees them.
	saved     map[string]receiver.Saved
	databases []server.DatabaseStatus
}

// checkStore checks a data directory, through the process that runs in it if there is one.
func checkStore(ctx context.Context, t *Target) store {
	subject := "data " + t.Dir
	client, err := server.Dial(t.Dir)
	if err == nil {
		defer client.Close()
		st, err := client.Status(ctx)
		if err != nil {
			return store{findings: []doctor.Finding{doctor.Of(subject, fmt.Errorf("a process is using it, but does not respond: %w", err))}, running: true}
		}
		return runningStore(subject, &st)
	}
	if !pebblestate.Exists(t.Dir) {
		if err := checkRemains(ctx, t.Dir); err != nil {
			return t.unreadable(subject, err)
		}
		return store{findings: []doctor.Finding{newStore(subject, t.Dir)}, empty: true, standing: &txstate.Standing{Empty: true}}
	}
	if !errors.Is(err, server.ErrNotRunning) {
		return t.unreadable(subject, err)
	}
	return offlineStore(ctx, t, subject)
}

// unreadable describes a store that could not be checked.
func (t *Target) unreadable(subject string, err error) store {
	return store{findings: []doctor.Finding{doctor.Of(subject, t.Plan.Speller().Error(err))}}
}

func offlineStore(ctx context.Context, t *Target, subject string) store {
	db, err := openOffline(ctx, t.Dir)
	if err != nil {
		return t.unreadable(subject, err)
	}
	defer db.Close() //nolint:errcheck // nothing was written
	if p := db.Pipeline(); p != t.Plan.Name {
		return store{findings: []doctor.Finding{{
			Level: doctor.Error, Subject: subject, Code: batch.CodeStoreForeign, Text: fmt.Sprintf("belongs to pipeline %s", p), Remedy: "give each pipeline a name of its own",
		}}}
	}
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return t.unreadable(subject, err)
	}
	id, err := db.Identity(ctx)
	if err != nil {
		return t.unreadable(subject, err)
	}
	s := store{positions: []batch.Position{}, standing: &txstate.Standing{
		Store: id, Empty: snap.Txid == 0 && len(snap.Positions) == 0 && len(snap.Recorded) == 0,
		Txid: snap.Txid, Chain: snap.Chain, Epoch: snap.Epoch, Positions: snap.Positions,
		ChainAt: func(ctx context.Context, txid batch.Txid) (uint64, bool, error) { return chainAt(ctx, t.Dir, txid) },
	}}
	for _, p := range snap.Positions {
		s.positions = append(s.positions, p.Position)
	}
	if s.saved, err = inbox.SavedBy(ctx, db); err != nil {
		return t.unreadable(subject, err)
	}
	if s.sinks, err = loadStoredSinks(ctx, t.Plan, db); err != nil {
		return t.unreadable(subject, err)
	}
	s.empty = s.standing.Empty
	if s.empty { // as a refused start leaves it
		s.positions = nil
	}
	f := doctor.Finding{Subject: subject, Text: fmt.Sprintf("opens, not in use, committed txid %d", snap.Txid)}
	if err := platform.CheckWritable(t.Dir); err != nil {
		f.Level = doctor.Error
		f.Code = doctor.CodeNotWritable
		f.Text = "can't be written to: " + reason(err)
		f.Remedy = "grant this user write permission"
	}
	if err := cluster.CheckPlacement(db, t.Plan); err != nil {
		f = doctor.Of(subject, t.Plan.Speller().Error(err))
	}
	s.findings = append(s.findings, f)
	return s
}

// chainAt reads the digest chain of one ledger entry. It opens the store only briefly, so as not to block a run.
func chainAt(ctx context.Context, dir string, txid batch.Txid) (chain uint64, ok bool, err error) {
	db, err := openOffline(ctx, dir)
	if err != nil {
		return 0, false, err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	for e, err := range db.Store().Entries(ctx, txid, txid) {
		return e.Chain, err == nil, err
	}
	return 0, false, nil
}

// runningStore derives findings from the status of a running process.
func runningStore(subject string, st *server.Status) store {
	s := store{running: true, ready: st.Ready, positions: []batch.Position{}, databases: st.Databases}
	f := doctor.Finding{Subject: subject, Text: fmt.Sprintf("process %d is using it, committed txid %d", st.PID, st.Committed)}
	standsBy := st.Role == "standby" && st.Cluster == nil && !st.Failing && !st.Stopping
	if standsBy {
		f.Text += "; " + strings.Join(st.Reasons, "; ")
	} else if !st.Ready {
		f.Level, f.Code = doctor.Warn, batch.CodeUnavailable
		f.Text += "; not ready: " + strings.Join(st.Reasons, "; ")
		f.Remedy = "see the status command, and the findings below"
		if st.Failing {
			f.Level = doctor.Error
		}
	}
	if e := st.LastError; e != nil && !st.Ready && !standsBy {
		f.Code = batch.Code(e.Code)
	}
	s.findings = append(s.findings, f)
	if st.Cluster != nil {
		s.findings = append(s.findings, clusterFinding(st.Cluster))
	}
	s.findings = append(s.findings, viewFindings(st.ImpairedViews)...)
	s.findings = append(s.findings, stallFindings(st)...)
	for _, cause := range st.Drift {
		s.findings = append(s.findings, doctor.Finding{
			Level: doctor.Warn, Subject: "postgres", Code: batch.CodeConfiguration, Text: cause, Remedy: receiver.RemedyDrift,
		})
	}
	for _, m := range st.Mirrors {
		if m.Error != nil {
			s.findings = append(s.findings, doctor.Finding{
				Level: doctor.Warn, Subject: m.Name, Code: batch.Code(m.Error.Code), Text: "not up to date: " + m.Error.Message, Remedy: m.Error.Remedy,
			})
		}
	}
	for _, p := range st.Partitions {
		if p.Committed >= 0 {
			id := batch.Partition{Source: p.Source, Topic: p.Topic, Number: p.Partition}
			s.positions = append(s.positions, batch.Position{Partition: id, Next: p.Committed, LeaderEpoch: batch.NoEpoch})
		}
	}
	return s
}

// newStore checks that the first run can create the data directory.
func newStore(subject, dir string) doctor.Finding {
	f := doctor.Finding{Subject: subject, Text: "nothing yet: the first run makes it"}
	parent := existing(dir)
	info, err := os.Stat(parent)
	switch {
	case err != nil:
	case !info.IsDir():
		err = errors.New("isn't a directory")
	default:
		err = platform.CheckWritable(parent)
	}
	if err != nil {
		f.Level = doctor.Error
		f.Code = doctor.CodeNotWritable
		f.Text = "can't be made: " + parent + ": " + reason(err)
		f.Remedy = "grant this user write permission, or pass another --data"
	}
	return f
}

// existing returns dir or its nearest ancestor that exists.
func existing(dir string) string {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "."
	}
	for {
		if _, err := os.Stat(dir); err == nil || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			return dir
		}
		up := filepath.Dir(dir)
		if up == dir {
			return dir
		}
		dir = up
	}
}

func reason(err error) string {
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return pe.Err.Error()
	}
	return err.Error()
}

// checkSpace checks the free space on the device that holds dir.
func checkSpace(dir string) []doctor.Finding {
	free, size, err := platform.DiskSpace(existing(dir))
	if err != nil {
		return nil
	}
	return []doctor.Finding{spaceFinding(free, size)}
}

func spaceFinding(free, size uint64) doctor.Finding {
	f := doctor.Finding{Subject: "disk", Text: fmt.Sprintf("%s of %s free", doctor.Bytes(clamp(free)), doctor.Bytes(clamp(size)))}
	if free < littleSpace {
		f.Level = doctor.Warn
		f.Code = doctor.CodeSpace
		f.Remedy = "free some space, or name a --data on another device"
		if free < noSpace {
			f.Level = doctor.Error
		}
	}
	return f
}

func clamp(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// checkMemory compares the memory limit with the size that the pipeline's batches can reach.
func checkMemory(own int64, limits plan.Limits) []doctor.Finding {
	limit := cmp.Or(own, exec.DefaultMemoryLimit())
	if limit == 0 {
		return nil
	}
	flight := cmp.Or(limits.MaxBytes, plan.DefaultMaxBytes)
	room := exec.NewBudget(limit, 0, limits.MaxBytes).InFlight
	f := doctor.Finding{Subject: "memory", Text: fmt.Sprintf("a run may use %s, of which %s for batches in flight", doctor.Bytes(limit), doctor.Bytes(room))}
	if room < flight {
		f.Level, f.Code = doctor.Warn, doctor.CodeMemory
		f.Text += fmt.Sprintf(": less than the %s of batch.max_bytes", doctor.Bytes(flight))
		f.Remedy = "lower batch.max_bytes, or raise memory_limit"
	}
	return []doctor.Finding{f}
}
