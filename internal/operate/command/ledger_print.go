package command

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// ledgerPrinter prints entries in one form.
type ledgerPrinter interface {
	entry(e server.LedgerEntry) error
	flush() error // shows what has been printed so far
	End() error
}

// newLedgerPrinter returns the printer for a format. In the table format, wide adds columns, and one prints a field per
// line.
func newLedgerPrinter(format string, w io.Writer, wide, one bool) ledgerPrinter {
	switch format {
	case FormatJSON:
		return &ledgerJSON{w: w}
	case FormatCSV, formatRawCSV:
		return &ledgerCSV{w: csv.NewWriter(w), raw: format == formatRawCSV}
	}
	t := NewPrinter(FormatTable, w)
	if one {
		return &ledgerSheet{Printer: t}
	}
	l := &ledgerTable{Printer: t, columns: ledgerColumns}
	if wide {
		l.columns = ledgerWide
	}
	return l
}

// ledgerColumn is a column of the table.
type ledgerColumn struct {
	name string
	typ  string // as of state.Column
	text func(e *server.LedgerEntry) string
}

func number(name string, of func(e *server.LedgerEntry) int64) ledgerColumn {
	return ledgerColumn{name, "int", func(e *server.LedgerEntry) string { return strconv.FormatInt(of(e), 10) }}
}

func words(name string, of func(e *server.LedgerEntry) string) ledgerColumn {
	return ledgerColumn{name, "string", of}
}

func phase(name string, of func(p *server.PhaseSeconds) float64) ledgerColumn {
	return words(name, func(e *server.LedgerEntry) string { return tookText(of(&e.Took)) })
}

func tookText(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(100 * time.Microsecond).String()
}

var (
	ledgerTxid      = number("txid", func(e *server.LedgerEntry) int64 { return int64(e.Txid) })
	ledgerCommitted = words("committed", func(e *server.LedgerEntry) string { return e.Committed.UTC().Format(time.RFC3339) })
	ledgerAttempts  = number("attempts", func(e *server.LedgerEntry) int64 { return int64(e.Attempts) })
	ledgerRecords   = number("records", func(e *server.LedgerEntry) int64 { return e.Records })
	ledgerRanges    = words("ranges", rangesText)
	ledgerDigest    = words("digest", func(e *server.LedgerEntry) string { return e.Chain })

	ledgerColumns = []ledgerColumn{
		ledgerTxid, ledgerCommitted, ledgerAttempts, ledgerRecords, ledgerRanges, ledgerDigest,
		phase("took", func(p *server.PhaseSeconds) float64 { return p.Plan + p.Read + p.Process + p.Commit }),
	}
	ledgerWide = []ledgerColumn{
		ledgerTxid, ledgerCommitted,
		words("time", func(e *server.LedgerEntry) string { return e.Time.UTC().Format(time.RFC3339Nano) }),
		number("epoch", func(e *server.LedgerEntry) int64 { return int64(e.Epoch) }),
		ledgerAttempts,
		words("seed", func(e *server.LedgerEntry) string { return e.Seed }),
		ledgerRecords,
		number("bytes", func(e *server.LedgerEntry) int64 { return e.Bytes }),
		{"filtered", "int", filteredText},
		number("late", func(e *server.LedgerEntry) int64 { return e.Late }),
		number("future", func(e *server.LedgerEntry) int64 { return e.Future }),
		number("rejected", func(e *server.LedgerEntry) int64 { return e.Rejected }),
		number("dead", func(e *server.LedgerEntry) int64 { return e.Dead }),
		ledgerRanges,
		words("states", statesText),
		words("sinks", sinksText),
		ledgerDigest,
		words("plan", func(e *server.LedgerEntry) string { return e.Plan }),
		words("build", func(e *server.LedgerEntry) string { return e.Build }),
		phase("plan_took", func(p *server.PhaseSeconds) float64 { return p.Plan }),
		phase("read_took", func(p *server.PhaseSeconds) float64 { return p.Read }),
		phase("process_took", func(p *server.PhaseSeconds) float64 { return p.Process }),
	}
)

func filteredText(e *server.LedgerEntry) string {
	if e.Filtered == nil {
		return ""
	}
	return strconv.FormatInt(*e.Filtered, 10)
}

func rangesText(e *server.LedgerEntry) string {
	var all []string
	for i := range e.Ranges {
		all = append(all, rangeText(&e.Ranges[i], entryKind(e)))
	}
	for _, name := range e.ResetSinks {
		all = append(all, "reset sink "+name)
	}
	if len(e.Migrated) > 0 {
		all = append(all, "migrate: "+strings.Join(e.Migrated, "; "))
	}
	for _, name := range slices.Sorted(maps.Keys(e.DeletedKeys)) {
		all = append(all, "delete keys from "+name)
	}
	for _, w := range e.Drain {
		all = append(all, "drain "+w.Source+timeText(" to ", w.Time))
	}
	for _, w := range e.Advanced {
		all = append(all, "advance "+w.Source+timeText(" to ", w.Time))
	}
	return strings.Join(all, " ")
}

func statesText(e *server.LedgerEntry) string {
	all := make([]string, len(e.States))
	for i, s := range e.States {
		all[i] = fmt.Sprintf("%s:%d:%s", s.State, s.Writes, s.Digest)
	}
	return strings.Join(all, " ")
}

func sinksText(e *server.LedgerEntry) string {
	all := make([]string, len(e.Sinks))
	for i, s := range e.Sinks {
		all[i] = fmt.Sprintf("%s:%d:%s", s.Sink, s.Records, s.Digest)
	}
	return strings.Join(all, " ")
}

func rangeText(r *server.LedgerRange, kind string) string {
	p := batch.Partition{Source: r.Source, Topic: r.Topic, Number: r.Partition}
	switch {
	case inbox.IsIdentity(r.TopicID):
		return fmt.Sprintf("%s [%d,%d)", r.Source, r.Start, r.End)
	case kind == "import" && r.Start == r.End:
		return fmt.Sprintf("import %s %d", p, r.End)
	case kind != "batch":
		return fmt.Sprintf("%s %s %d→%d", kind, p, r.Start, r.End)
	}
	return fmt.Sprintf("%s [%d,%d)", p, r.Start, r.End)
}

// ledgerTable prints one row for each entry.
type ledgerTable struct {
	Printer
	columns []ledgerColumn
	begun   bool
}

func (t *ledgerTable) begin() error {
	if t.begun {
		return nil
	}
	t.begun = true
	columns := make([]state.Column, len(t.columns))
	for i, c := range t.columns {
		columns[i] = state.Column{Name: c.name, Type: c.typ}
	}
	return t.Begin(0, columns)
}

func (t *ledgerTable) entry(e server.LedgerEntry) error {
	if err := t.begin(); err != nil {
		return err
	}
	row := make([]value.Value, len(t.columns))
	for i, c := range t.columns {
		row[i] = value.StringOf(c.text(&e))
	}
	return t.Row(row)
}

func (t *ledgerTable) flush() error {
	if !t.begun {
		return nil
	}
	return t.End()
}

// End prints the buffered rows. Later rows are aligned independently of them.
func (t *ledgerTable) End() error {
	if err := t.begin(); err != nil {
		return err
	}
	return t.Printer.End()
}

// ledgerSheet prints everything about one entry, a field a line.
type ledgerSheet struct{ Printer }

func (l *ledgerSheet) entry(e server.LedgerEntry) error {
	if err := l.Begin(0, []state.Column{{Name: "field", Type: "string"}, {Name: "value", Type: "string"}}); err != nil {
		return err
	}
	var err error
	put := func(name, format string, args ...any) {
		if err == nil {
			err = l.Row([]value.Value{value.StringOf(name), value.StringOf(fmt.Sprintf(format, args...))})
		}
	}
	for _, c := range ledgerWide {
		switch c.name {
		case "ranges", "states", "sinks", "build":
		case "digest":
			put(c.name, "%s (of this batch and all before)", c.text(&e))
		default:
			put(c.name, "%s", c.text(&e))
		}
	}
	put("build", "%s", strings.TrimSpace(strings.TrimSuffix(e.Build, e.Arch)))
	put("arch", "%s", e.Arch)
	put("kind", "%s", entryKind(&e))
	if e.Imported != "" {
		put("imported", "%s", e.Imported)
	}
	for _, m := range e.Migrated {
		put("migrated", "%s", m)
	}
	for i := range e.Ranges {
		r := &e.Ranges[i]
		put("range", "%s: %d records, %d bytes, digest %s%s%s", rangeText(r, entryKind(&e)), r.Records, r.Bytes, r.Digest, idText(r.TopicID), timeText(", event time ", r.EventTime))
	}
	for _, p := range e.Joined {
		isTable := func(r server.LedgerRange) bool { return r.Source == p.Source && inbox.IsIdentity(r.TopicID) }
		if slices.ContainsFunc(e.Ranges, isTable) {
			put("joined", "%s at %d", p.Source, p.Next)
			continue
		}
		put("joined", "%s at %d%s", p.LedgerPartition, p.Next, idText(p.TopicID))
	}
	for _, p := range e.Active {
		if p.Topic == "" {
			put("idle", "all partitions of %s that are not listed as active", p.Source)
		} else {
			put("active", "%s", p)
		}
	}
	for _, p := range e.Idle {
		put("idle", "%s", p)
	}
	for _, w := range e.Drain {
		put("drain", "%s%s", w.Source, timeText(" to ", w.Time))
	}
	for _, w := range e.Advanced {
		put("advanced", "%s%s", w.Source, timeText(" to ", w.Time))
	}
	for _, w := range e.HeldWatermarks {
		put("held watermark", "%s%s", w.Source, timeText(" at ", w.Time))
	}
	for _, c := range e.HeldClocks {
		put("held clock", "%s%s", c.Source, timeText(" at ", c.Time))
	}
	for _, w := range e.Watermarks {
		put("watermark", "%s%s", w.Source, timeText(": ", w.Time))
	}
	for _, s := range e.Statics {
		put("static", "%s: %d rows, digest %s", s.Name, s.Rows, s.Digest)
	}
	for _, s := range e.States {
		put("state", "%s: %d writes, digest %s", s.State, s.Writes, s.Digest)
	}
	for _, s := range e.Sinks {
		put("sink", "%s: %d records, digest %s (of these and all before)", s.Sink, s.Records, s.Digest)
		if s.Kept {
			put("kept", "sink %s has the output of an earlier attempt", s.Sink)
		}
	}
	for _, c := range e.Calls {
		put("call", "%s: keys %d, bytes %d, digest %s", c.Call, c.Keys, c.Bytes, c.Digest)
	}
	for _, name := range e.ResetSinks {
		put("reset sink", "%s", name)
	}
	for _, name := range e.HeldSinks {
		put("held sink", "%s", name)
	}
	for _, name := range slices.Sorted(maps.Keys(e.SkippedOperators)) {
		put("skipped", "%s %s", name, e.SkippedOperators[name])
	}
	for _, name := range e.Corrected {
		put("corrected", "%s", name)
	}
	for _, name := range slices.Sorted(maps.Keys(e.DeletedKeys)) {
		for _, key := range e.DeletedKeys[name] {
			put("deleted", "%s from %s", key, name)
		}
	}
	for _, at := range e.SkippedRecords {
		put("skipped", "record %s", at)
	}
	for _, r := range e.Refusals {
		if r.State != "" {
			put("refused", "state %s, key %s: %s", r.State, r.Key, r.Cause)
		} else {
			put("refused", "sink %s: %s", r.Sink, r.Cause)
		}
	}
	return err
}

func (l *ledgerSheet) flush() error { return nil }

func idText(id string) string {
	if id == "" {
		return ""
	}
	return ", id " + id
}

func timeText(lead string, t *time.Time) string {
	if t == nil {
		return ""
	}
	return lead + t.Format(time.RFC3339Nano)
}

type ledgerJSON struct {
	w io.Writer
	n int
}

func (l *ledgerJSON) entry(e server.LedgerEntry) error {
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	lead := ",\n  "
	if l.n == 0 {
		lead = "[\n  "
	}
	l.n++
	_, err = fmt.Fprintf(l.w, "%s%s", lead, b)
	return err
}

func (l *ledgerJSON) flush() error { return nil }

func (l *ledgerJSON) End() error {
	tail := "\n]\n"
	if l.n == 0 {
		tail = "[]\n"
	}
	_, err := io.WriteString(l.w, tail)
	return err
}

// ledgerCSV prints one record per range, or one for an entry without ranges. Each record repeats the entry's own
// fields.
type ledgerCSV struct {
	w     *csv.Writer
	raw   bool
	begun bool
}

var ledgerCSVHead = []string{
	"txid", "committed", "attempt", "source", "topic", "partition", "start", "end", "records", "input_digest", "chain", "kind",
	"topic_id", "bytes", "event_time", "epoch", "attempts", "time", "seed", "batch_records", "batch_bytes", "filtered", "late", "future", "rejected",
	"states", "plan", "build", "arch", "plan_seconds", "read_seconds", "process_seconds", "note", "sinks", "dead",
}

func (l *ledgerCSV) begin() error {
	if l.begun {
		return nil
	}
	l.begun = true
	return l.w.Write(ledgerCSVHead)
}

func (l *ledgerCSV) write(cells []string) error {
	for i, cell := range cells {
		if !l.raw && safetext.IsFormula([]byte(cell)) {
			cells[i] = safetext.FormulaGuard + cell
		}
	}
	return l.w.Write(cells)
}

func (l *ledgerCSV) entry(e server.LedgerEntry) error {
	if err := l.begin(); err != nil {
		return err
	}
	whole := func(n int64) string { return strconv.FormatInt(n, 10) }
	decimal := func(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }
	rest := []string{
		whole(int64(e.Epoch)), whole(int64(e.Attempts)), e.Time.UTC().Format(time.RFC3339Nano), e.Seed, whole(e.Records), whole(e.Bytes), filteredText(&e), whole(e.Late),
		whole(e.Future), whole(e.Rejected), statesText(&e), e.Plan, e.Build, e.Arch, decimal(e.Took.Plan), decimal(e.Took.Read), decimal(e.Took.Process),
		strings.TrimSpace(e.Imported + " " + strings.Join(e.Migrated, "; ")), sinksText(&e), whole(e.Dead),
	}
	write := func(place, id []string) error {
		row := append([]string{e.Txid.String(), e.Committed.UTC().Format(time.RFC3339Nano), e.Attempt}, place...)
		row = append(append(row, e.Chain, entryKind(&e)), id...)
		return l.write(append(row, rest...))
	}
	if len(e.Ranges) == 0 {
		return write(make([]string, 7), make([]string, 3))
	}
	for _, r := range e.Ranges {
		place := []string{r.Source, r.Topic, strconv.Itoa(int(r.Partition)), whole(r.Start), whole(r.End), whole(r.Records), r.Digest}
		if err := write(place, []string{r.TopicID, whole(r.Bytes), timeText("", r.EventTime)}); err != nil {
			return err
		}
	}
	return nil
}

func (l *ledgerCSV) flush() error {
	l.w.Flush()
	return l.w.Error()
}

func (l *ledgerCSV) End() error {
	if err := l.begin(); err != nil {
		return err
	}
	l.w.Flush()
	return l.w.Error()
}
