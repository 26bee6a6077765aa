package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// This file makes the checks of a session for the command doctor. It continues after a fault, and changes nothing.

var _ receiver.Inspector = Database{}

// muchLog is the size of retained log that gets a warning. The alert TridentdSlotRetainsLog has the same threshold.
const muchLog = 5 << 30

// Measure implements receiver.Inspector.
func (d Database) Measure(ctx context.Context, saved receiver.Saved) (receiver.Status, error) {
	s, err := stateOf(saved)
	if err != nil || !s.Started {
		return receiver.Status{}, err
	}
	status, position := receiver.Status{Subscription: s.Slot}, pgoutput.LSN(saved.Position)
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return status, err
	}
	defer c.close()
	found, err := readSlot(ctx, c, s.Slot)
	if err != nil {
		return status, err
	}
	if cause := s.slotGap(found, position); cause != "" {
		return status, missed(cause, nil)
	}
	status.Measured = time.Now()
	status.LagBytes = max(int64(found.logEnd-position), 0)
	status.RetainedBytes = found.retained()
	return status, nil
}

// retained returns the size of the log that the server keeps for the slot.
func (s *slot) retained() int64 {
	if s.restart == 0 {
		return 0
	}
	return max(int64(s.logEnd-s.restart), 0)
}

// examination is one call of Check.
type examination struct {
	speller phrase.Speller
	db      Database
	tables  []receiver.Table
	known   receiver.Known
	state   state
	// control is for queries. stream is for replication, and is nil if the server has refused it.
	control, stream *conn
	guarded         bool // the guard covers the publication
	subject         string
	findings        []doctor.Finding
}

// Check implements receiver.Inspector.
func (d Database) Check(ctx context.Context, tables []receiver.Table, known receiver.Known) []doctor.Finding {
	x := &examination{db: d, tables: tables, known: known, subject: d.Name(), speller: phrase.FromContext(ctx)}
	if cfg, err := sqldb.ParsePostgres(d.URL, ""); err == nil {
		x.subject += " " + sqldb.PostgresPlace(cfg)
	}
	defer func() {
		x.stream.close()
		x.control.close()
	}()
	x.fail(x.run(ctx))
	return x.findings
}

func (x *examination) fail(err error) {
	if err != nil {
		x.findings = append(x.findings, doctor.Of(x.subject, x.speller.Error(err)))
	}
}

func (x *examination) ok(subject, format string, args ...any) {
	x.findings = append(x.findings, doctor.Finding{Subject: subject, Text: fmt.Sprintf(format, args...)})
}

func (x *examination) warn(code batch.Code, remedy, format string, args ...any) {
	x.findings = append(x.findings, doctor.Finding{
		Level: doctor.Warn, Subject: x.subject, Code: code, Text: fmt.Sprintf(format, args...), Remedy: remedy,
	})
}

// run returns an error after which nothing more can be checked.
func (x *examination) run(ctx context.Context) (err error) {
	if x.state, err = stateOf(x.known.Saved); err != nil {
		return err
	}
	if x.known.Running {
		x.state.Slot = x.known.Subscription
	}
	if x.control, err = x.db.connect(ctx, forQueries); err != nil {
		return err
	}
	x.ok(x.subject, "version %s, user %s", x.control.ParameterStatus("server_version"), x.control.user)
	err = checkServer(ctx, x.control)
	if err != nil && batch.KindOf(err) == batch.Transient {
		return err
	}
	x.fail(err)
	if err == nil {
		x.stream, err = x.db.connect(ctx, forReplication)
	} else { // the server may refuse the connection for its wal_level alone
		err = checkMayReplicate(ctx, x.control)
	}
	x.fail(err)

	cat, err := readCatalog(ctx, x.control, cmp.Or(x.db.Publication, x.state.Slot), x.tables)
	if err != nil {
		return err
	}
	x.tables = cat.afterAdoption(x.tables)
	x.fail(checkSynchronous(cat.Synchronous, x.control.application))
	x.fail(x.checkSlot(ctx))
	x.fail(x.checkResources(ctx, cat))
	x.fail(x.checkPublication(ctx, cat))
	x.fail(x.checkGuard(ctx, cat))
	compared, err := x.db.compareSettings(ctx, x.control, x.tables, cat)
	x.fail(err)
	compared.markTables(x.tables, cat)
	for i, t := range x.tables {
		x.fail(x.checkTable(ctx, t, cat.Tables[i], cat.Publication))
	}
	x.fail(x.checkDrift(ctx))
	x.suggestStoringLess()
	for _, w := range filterWarnings(cat, x.control.version, nil) {
		x.warn(batch.CodeConfiguration, w.remedy.Spell(x.speller), "%s", w.text)
	}
	for _, w := range compared.locale.warnings {
		x.warn(batch.CodeConfiguration, w.remedy.Spell(x.speller), "%s", w.text)
	}
	for _, w := range compared.collations.warnings {
		x.warn(doctor.CodeCollation, w.remedy.Spell(x.speller), "%s", w.text)
	}
	return nil
}

// suggestStoringLess mentions store = 'used' if only some of the tables have views.
func (x *examination) suggestStoringLess() {
	unread := slices.DeleteFunc(slices.Clone(x.tables), func(t receiver.Table) bool { return !t.Unread })
	if len(unread) > 0 && len(unread) < len(x.tables) {
		x.ok(x.subject, "no materialized view or sink reads %d of the %d tables; to publish and store only what is read, "+
			"SET connections.postgres.store = 'used'", len(unread), len(x.tables))
	}
}

// checkMayReplicate checks the user's permission to replicate, without using it.
func checkMayReplicate(ctx context.Context, c *conn) error {
	row, err := c.values(ctx, "check the user", `SELECT bool_or(rolname = session_user AND (rolsuper OR rolreplication)
	OR rolname = 'rds_replication' AND pg_has_role(session_user, oid, 'MEMBER')) FROM pg_roles`, 1)
	if err != nil || row[0] == "t" {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "connect",
		fmt.Errorf("user %s may not replicate", c.user), remedyReplication)
}

// isBlind reports whether a process runs whose slot and publication are not known, as in a standby.
func (x *examination) isBlind() bool {
	return x.known.Running && x.known.Outdated && x.state.Slot == ""
}

// needsCopy reports whether the next session would copy a table. r may be nil.
func (x *examination) needsCopy(t receiver.Table, r *relation) bool {
	if x.known.Running {
		return !x.isBlind() && (r == nil || r.Published == "")
	}
	return x.state.Tables[t.Source] == nil
}

// checkSlot checks that the server and our slot continue where the store is.
func (x *examination) checkSlot(ctx context.Context) error {
	if x.state.Slot == "" {
		return nil
	}
	found, err := readSlot(ctx, x.control, x.state.Slot)
	if err != nil {
		return err
	}
	if found != nil && found.retained() >= muchLog {
		x.warn(doctor.CodeRetention,
			x.speller.Sprintf("run the pipeline until it has caught up, or remove the slot %s", cmdline.Detach.By()),
			"the server keeps %s of log for the replication slot %s", doctor.Bytes(found.retained()), x.state.Slot)
	} else if found != nil && !found.lost {
		x.ok(x.subject, "the replication slot %s retains %s of log", x.state.Slot, doctor.Bytes(found.retained()))
	}
	if len(x.state.Tables) == 0 { // the process that runs reports a gap, and a copy of all tables closes one
		return nil
	}
	for _, w := range x.state.senderWarnings(x.control.ParameterStatus("server_version")) {
		x.warn(batch.CodeChangesMissed, w.remedy.Spell(x.speller), "%s", w.text)
	}
	position, cause := pgoutput.LSN(x.known.Saved.Position), ""
	heals := x.db.Resync
	if x.stream != nil {
		log, err := identify(ctx, x.stream)
		if err != nil {
			return err
		}
		if x.db.isFormerPrimary(&x.state, log) {
			clear(x.state.Tables)
			return formerPrimaryError(batch.Permanent, batch.CodeChangesMissed, &x.state, log)
		}
		heals = x.db.healsOn(&x.state, log)
		if cause, err = logGap(ctx, x.stream, &x.state, log, max(position, x.state.lastPoint())); err != nil {
			return err
		}
	}
	if x.known.Outdated && found != nil {
		position = max(position, found.confirmed)
	}
	cause = cmp.Or(cause, x.state.slotGap(found, position))
	if cause != "" {
		x.reportGap(cause, heals, nil)
		clear(x.state.Tables)
	}
	return nil
}

// reportGap reports a gap of some sources, or else of all.
func (x *examination) reportGap(cause string, heals bool, sources []string) {
	if !heals {
		x.fail(missed(cause, sources))
		return
	}
	x.warn(batch.CodeChangesMissed, "expect the next run to copy the rows again", "changes may have been missed: %s", cause)
}

// checkResources checks the server's limits on slots and on the log that they retain.
func (x *examination) checkResources(ctx context.Context, cat *catalog) error {
	row, err := x.control.values(ctx, "check the server", `SELECT
	current_setting('max_replication_slots')::int - (SELECT count(*) FROM pg_replication_slots),
	current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication WHERE pid <> `+x.streamPID()+`),
	current_setting('max_slot_wal_keep_size'),
	EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = `+sqldb.Literal(x.state.Slot)+`)`, 4)
	if err != nil {
		return err
	}
	if row[2] == "-1" {
		x.warn(doctor.CodeRetention, "set max_slot_wal_keep_size to what the server's disk can spare",
			"max_slot_wal_keep_size is unlimited, so a stopped pipeline can fill the server's disk with log")
	}
	if x.isBlind() || len(x.tables) == 0 {
		return nil
	}
	slots, senders := 0, 0
	if row[3] != "t" {
		slots++
	}
	if !x.known.Running || x.state.Slot == "" {
		senders++
	}
	for i, t := range x.tables {
		if x.needsCopy(t, cat.Tables[i]) {
			slots, senders = slots+1, senders+1
			break
		}
	}
	x.checkFree(row[0], slots, "max_replication_slots", "replication slot")
	x.checkFree(row[1], senders, "max_wal_senders", "WAL sender")
	return nil
}

// streamPID returns the process of our own connection for replication, as SQL.
func (x *examination) streamPID() string {
	if x.stream == nil {
		return "0"
	}
	return strconv.FormatUint(uint64(x.stream.PID()), 10)
}

func (x *examination) checkFree(freeText string, needed int, setting, what string) {
	if free, _ := strconv.Atoi(freeText); free < needed { // the server has computed it as an integer
		cause := fmt.Errorf("the pipeline needs %s, and the server has %d free", phrase.Count(int64(needed), what, what+"s"), free)
		x.fail(batch.NewError(batch.Transient, batch.CodeUnavailable, "postgres", cause, "raise "+setting+", and restart the server"))
	}
}

// checkPublication checks that the tables are published, or that the user may publish them. It leaves out the tables with
// faults, because publishing one of those can harm the application.
func (x *examination) checkPublication(ctx context.Context, all *catalog) error {
	cat := catalog{Publication: all.Publication}
	for i, r := range all.Tables {
		if checkTable(x.tables[i], r, nil, x.control.version, false).faults == nil {
			cat.Tables = append(cat.Tables, r)
		}
	}
	name := cmp.Or(x.db.Publication, x.state.Slot, "tridentd")
	if len(cat.Tables) == 0 || cat.toPublish(name) == nil {
		return nil
	}
	remedy := "have an administrator run: " + Script(cat.toPublish(name))
	if x.db.Publication != "" {
		return refusal(cat.unpublished(name), remedy)
	}
	if x.isBlind() {
		return nil
	}
	mayCreate, err := mayCreatePublication(ctx, x.control)
	if err != nil {
		return err
	}
	foreign := slices.ContainsFunc(cat.Tables, func(r *relation) bool { return !r.Owned && r.Published == "" })
	if !foreign && (mayCreate || cat.Publication != nil) {
		return nil
	}
	if x.state.Slot == "" {
		remedy += " then set publication to " + name + " for the connection"
	}
	return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "postgres",
		fmt.Errorf("to publish the tables, user %s must own them, and have CREATE on the database", x.control.user), remedy)
}

func mayCreatePublication(ctx context.Context, c *conn) (bool, error) {
	row, err := c.values(ctx, "check the user", "SELECT has_database_privilege(current_database(), 'CREATE')", 1)
	return err == nil && row[0] == "t", err
}

// checkTable checks one table. r and p may be nil.
func (x *examination) checkTable(ctx context.Context, t receiver.Table, r *relation, p *publication) error {
	subject, needsCopy := "table "+t.Source, x.needsCopy(t, r)
	faults := x.state.checkTable(t, r, p, x.control.version, needsCopy).faults
	for _, err := range faults {
		f := doctor.Of(subject, x.speller.Error(err))
		if t.Follows && t.Unread { // only ad hoc reads of it fail
			f.Level = doctor.Warn
		}
		x.findings = append(x.findings, f)
	}
	if faults != nil {
		return nil
	}
	x.fail(x.checkFullIdentity(ctx, t, r))
	warnings := x.state.tableDifferences(t, r)
	if !x.guarded {
		warnings = append(partitionWarnings(r), warnings...)
	}
	for _, w := range warnings {
		x.warn(batch.CodeConfiguration, w.remedy.Spell(x.speller), "%s", w.text)
	}
	if known := x.state.Tables[t.Source]; known != nil && !x.known.Outdated {
		// A declaration with other columns is copied again anyway, and cannot be compared.
		sameColumns := !slices.ContainsFunc(t.Columns, func(name string) bool { return known.Seen.Columns[name].Number == 0 })
		g, _, err := compare(ctx, x.control, known, r)
		if err != nil {
			return err
		}
		if g.cause != "" && sameColumns {
			g.cause = subject + ": " + g.cause
			x.reportGap(g.cause, g.doubtful || x.db.heals(), []string{t.Source})
			return nil
		}
	}
	if needsCopy {
		x.ok(subject, "%s can be published and copied", t.Name)
	} else {
		x.ok(subject, "%s can be followed", t.Name)
	}
	x.checkValues(ctx, subject, t, r)
	return nil
}
