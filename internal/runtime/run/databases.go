package run

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// DatabaseStatus describes a database whose tables are replicated. It is public API, like Status.
type DatabaseStatus struct {
	Name          string
	Sources       []string
	Slot          string
	Loading       string // empty unless a load is in progress
	CopiedRows    int64
	ExpectedRows  int64
	Measured      time.Time // zero if the following are not known
	LagBytes      int64
	Lag           time.Duration
	RetainedBytes int64
	Suspended     map[string]string // the causes, by source
	Adopted       []string
	Warnings      []string
}

// addDatabases sets st.Databases. st.Partitions must be set already.
func (st *Status) addDatabases(x *exec.Executor, p *plan.Plan) {
	for _, in := range x.Inboxes() {
		r := in.Status()
		d := DatabaseStatus{
			Name: in.Name(), Slot: r.Subscription, Sources: []string{},
			Measured: r.Measured, LagBytes: r.LagBytes, Lag: r.Lag, RetainedBytes: r.RetainedBytes,
		}
		at, resyncing := d.addTables(in.States())
		for _, source := range d.Sources {
			d.Adopted = append(d.Adopted, p.Following.Edits[source]...)
		}
		for _, w := range r.Warnings {
			d.Warnings = append(d.Warnings, w.Spell(p.Speller()))
		}
		resync, failure := in.Resyncing()
		r.Blocked = cmp.Or(r.Blocked, resync.Blocked)
		r.Copy = cmp.Or(r.Copy, resync.Copy)
		switch {
		case r.Blocked != "":
			d.Loading = r.Blocked
		case r.Copy != nil:
			d.Loading = r.Copy.String()
			d.CopiedRows = r.Copy.Rows
			d.ExpectedRows = r.Copy.Expected
		case at[lifecycle.Copying] != nil:
			d.Loading = "preparing to copy " + strings.Join(at[lifecycle.Copying], ", ")
		case at[lifecycle.Copied] != nil:
			d.Loading = "applying the copied rows of " + strings.Join(at[lifecycle.Copied], ", ")
		case resyncing != nil && failure != nil:
			d.Loading = "the resync has failed, and is retried: " + failure.Error()
		case resyncing != nil:
			d.Loading = "finding the differences of " + strings.Join(resyncing, ", ")
		}
		if r.Withheld != "" {
			st.Reasons = append(st.Reasons, in.Name()+": "+r.Withheld)
		}
		// Changes that have been received and not committed are older than any that have not been received.
		for _, p := range st.Partitions {
			if !p.Oldest.IsZero() && slices.Contains(d.Sources, p.Source) {
				d.Lag = max(d.Lag, time.Since(p.Oldest))
			}
		}
		st.Databases = append(st.Databases, d)
	}
}

// addTables sets d.Sources and d.Suspended. It returns the tables at each step of a load, and those that await a resync.
func (d *DatabaseStatus) addTables(all []lifecycle.TableState) (at [lifecycle.Loaded + 1][]string, resyncing []string) {
	suspended := map[string]string{}
	for _, t := range all {
		d.Sources = append(d.Sources, t.Name)
		at[t.Load] = append(at[t.Load], t.Name)
		if s := t.Suspension; s.Faulty() {
			suspended[t.Name] = s.Cause + "; " + s.Remedy
		} else if s != nil {
			suspended[t.Name] = s.Cause
			resyncing = append(resyncing, t.Name)
		}
	}
	if len(suspended) > 0 {
		d.Suspended = suspended
	}
	return at, resyncing
}

// warnOfSlots warns that the databases keep their logs for the replication slots after a failure has ended the run.
func (s *Supervisor) warnOfSlots(x *exec.Executor) {
	remedy := s.Plan().Speller().Sprintf("correct the failure and start again soon, or %s", cmdline.Detach.Run())
	for _, in := range x.Inboxes() {
		if r := in.Status(); !r.Measured.IsZero() {
			s.log.Warn("while the pipeline is stopped, the server keeps its log for the replication slot, which can fill its disk",
				"source", in.Name(), "slot", r.Subscription, "remedy", remedy)
		}
	}
}

// databaseMetrics are the metrics of Status.Databases.
type databaseMetrics struct {
	loading, suspended, copied, expected, lagBytes, lag, retained, measured *prometheus.Desc
}

func newDatabaseMetrics(desc func(name, help string, variable ...string) *prometheus.Desc) databaseMetrics {
	const label = "database"
	return databaseMetrics{
		loading:   desc("database_loading", "1 while tables of a database are being loaded.", label),
		suspended: desc("database_table_suspended", "1 while a table is suspended.", label, "table"),
		copied:    desc("database_copied_rows", "Rows so far of the table that is being copied.", label),
		expected:  desc("database_expected_rows", "The server's estimate of the rows of that table.", label),
		lagBytes:  desc("database_lag_bytes", "The size of the database's log that has not been received.", label),
		lag:       desc("database_lag_seconds", "The age of the oldest log that has not been received or committed.", label),
		retained:  desc("database_retained_bytes", "The size of the log that the server keeps for the replication slot.", label),
		measured:  desc("database_measured_timestamp_seconds", "When the lag and the retained log were last measured.", label),
	}
}

func (m *databaseMetrics) collect(out samples, all []DatabaseStatus) {
	for _, d := range all {
		out.gauge(m.loading, truth(d.Loading != ""), d.Name)
		for source := range d.Suspended { // order: the registry sorts them
			out.gauge(m.suspended, 1, d.Name, source)
		}
		if d.CopiedRows > 0 || d.ExpectedRows > 0 {
			out.gauge(m.copied, float64(d.CopiedRows), d.Name)
			out.gauge(m.expected, float64(d.ExpectedRows), d.Name)
		}
		if !d.Measured.IsZero() {
			out.gauge(m.lagBytes, float64(d.LagBytes), d.Name)
			out.gauge(m.lag, d.Lag.Seconds(), d.Name)
			out.gauge(m.retained, float64(d.RetainedBytes), d.Name)
			out.gauge(m.measured, float64(d.Measured.UnixMilli())/1e3, d.Name)
		}
	}
}
