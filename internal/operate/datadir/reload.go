package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// CheckConnectors runs the checks of the command doctor for those sources, static tables and sinks of a pipeline that depend
// on the given settings, and returns the first error. It is for the process that runs an earlier version of the pipeline
// and has the given status. A wrong topic or table then leaves that version running.
func CheckConnectors(ctx context.Context, t *Target, st *server.Status, settings []string, timeout time.Duration) error {
	shared := slices.ContainsFunc(settings, func(path string) bool { return strings.HasPrefix(path, "connections.") })
	same := func(path string) bool { return !shared && !slices.Contains(settings, path) }
	p := *t.Plan
	p.Journal, p.Coordination = nil, nil
	p.Sources = slices.DeleteFunc(slices.Clone(p.Sources), func(s *plan.Source) bool { return same("sources." + s.ID) })
	p.Statics = slices.DeleteFunc(slices.Clone(p.Statics), func(s *plan.Static) bool { return same("states." + s.Name) })
	p.ExternalStates = slices.DeleteFunc(slices.Clone(p.ExternalStates), func(s *plan.ExternalState) bool {
		return same("states." + s.Schema.Name)
	})
	p.Sinks = slices.DeleteFunc(slices.Clone(p.Sinks), func(s *plan.Sink) bool {
		if s.Name == plan.DeadLettersSink {
			return !shared && !slices.ContainsFunc(settings, func(path string) bool { return strings.HasPrefix(path, "dead_letters") })
		}
		return same("sinks." + s.Name)
	})
	if len(p.Sources)+len(p.Statics)+len(p.ExternalStates)+len(p.Sinks) == 0 {
		return nil
	}
	changed := *t
	changed.Plan = &p
	for _, f := range ExamineRunning(ctx, &changed, st, timeout) {
		ofProcess := f.Subject == "disk" || f.Subject == "memory" || f.Subject == "data "+t.Dir
		if f.Level == doctor.Error && !ofProcess {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload", errors.New(f.Subject+": "+f.Text), f.Remedy)
		}
	}
	return nil
}

// findTimeout bounds the wait for the daemons in FindEarlierVersion.
const findTimeout = 10 * time.Second

// FindEarlierVersion returns the data directory in root whose daemon runs an earlier version of a file. It does not read
// the file, which may have a mistake. It returns "" unless there is exactly one such daemon.
func FindEarlierVersion(root, file string) string {
	named, err := os.Stat(file)
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), findTimeout)
	defer cancel()
	entries, _ := os.ReadDir(root) // no daemon can be reached in what cannot be listed
	var found []string
	for _, e := range entries {
		dir := filepath.Join(root, e.Name())
		st, err := statusIn(ctx, dir)
		if err != nil || st.File == nil || !st.File.Differs {
			continue
		}
		if running, err := os.Stat(st.File.Path); err == nil && os.SameFile(named, running) {
			found = append(found, dir)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}
