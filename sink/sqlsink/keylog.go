package sqlsink

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// keysTable is next to the progress table, and changes in the transactions of the sinks.
const keysTable = "tridentd_keys"

var keysColumns = []string{"pipeline", "sink", "stored_key", "spelling", "record"}

// keyEntry is a row of keysTable. It records one spelling of a key that exists in the sink's table. Record is empty if
// the table's row belongs to this spelling. Otherwise it is the record that waits for the key to become free. One
// special entry has no key, and holds the sink's keyForms in Record.
type keyEntry struct {
	Pipeline  string `json:"pipeline"`
	Sink      string `json:"sink"`
	StoredKey string `json:"stored_key"`
	Spelling  string `json:"spelling"`
	Record    string `json:"record"`
	Deleted   bool   `json:"tridentd deleted,omitempty"`
}

// keyForms holds the usual form of each column of the key. A row without a keyEntry is spelled in these forms.
type keyForms struct {
	Key string `json:"key"` // see describeKey
	Of  []form `json:"forms"`
	// Incomplete is set if the table already had rows when the log was started. Their spellings are unknown.
	Incomplete bool `json:"incomplete"`
}

// keyLog is a sink's part of keysTable. See spellings.go.
type keyLog struct {
	sink    *Sink
	table   Config // of keysTable
	usable  bool   // the sink tracks spellings, and may write keysTable
	holders string // the table in which existing keys are looked up; a temporary one during a refill

	forms       keyForms
	hasEntries  bool // the log has entries other than the forms
	idle        bool // the forms have been committed and there is no other entry, so neither needs to be read again
	wasComplete bool // forms.Incomplete was false before clearForRekey
	warned      map[string]bool
}

func (s *Sink) newKeyLog() keyLog {
	table := Config{Table: s.cfg.inSchema(keysTable), Columns: keysColumns, Key: keysColumns[:4]}
	return keyLog{sink: s, table: table, holders: s.cfg.Table, warned: map[string]bool{}}
}

// openKeyLog creates keysTable if the sink needs it. Without the permissions, the sink works until it needs an entry.
func (s *Sink) openKeyLog(ctx context.Context, t *shape) (l keyLog, err error) {
	l = s.newKeyLog()
	if len(t.styles) == 0 {
		return l, nil
	}
	there, err := s.db.TableExists(ctx, s.db, l.name())
	if err == nil && !there {
		err = s.create(ctx, "creating "+keysTable, l.definition())
	}
	if err == nil { // statements without records need the same permissions
		err = s.in(ctx, func(tx *transaction) error { return tx.apply(ctx, l.statements(), true, "[]", 0) })
	}
	var waiting int64
	if err == nil {
		waiting, err = l.countWaiting(ctx)
	}
	if waiting > 0 {
		l.warnOfWaiting("rows", waiting)
	}
	l.usable = err == nil
	if !l.usable && s.db.Failure("", err).Code == batch.CodeUnauthorized {
		if s.needsForms(t.columns) {
			return l, l.untracked()
		}
		return l, nil
	}
	return l, err
}

// untracked returns the error of a sink that needs keysTable and may not write it.
func (l *keyLog) untracked() *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeUnauthorized, "sql sink",
		fmt.Errorf("table %s can take different keys for equal, and the user may not write %s, so one row could replace or delete another",
			l.sink.cfg.Table, keysTable), l.remedy())
}

// styledTypes matches the types for which a text has several usual forms.
var styledTypes = regexp.MustCompile(`^(uuid|numeric|date|timestamp|bpchar|character\()`)

// needsForms reports whether the stream has text for a key that has several usual forms. Without keysTable, a later run
// could take another form for the usual one, and would not notice that it replaces rows.
func (s *Sink) needsForms(columns []Column) bool {
	return s.cfg.Upsert && slices.ContainsFunc(columns, func(c Column) bool {
		field := s.cfg.Types[c.Name]
		isText := slices.Contains([]string{"", "any", "string"}, field.Kind) && !styledTypes.MatchString(field.Postgres)
		return isText && slices.Contains(s.cfg.Key, c.Name) && styledTypes.MatchString(c.BaseType())
	})
}

func (l *keyLog) name() string { return sqldb.Quote(l.table.Table) }

func (l *keyLog) definition() string {
	return l.sink.keysDefinition().statement(l.name(), sqldb.QuoteColumn)
}

// remedy says how to make the log usable.
func (l *keyLog) remedy() string {
	return "run, and grant SELECT, INSERT, UPDATE and DELETE on it: " + l.definition()
}

func (l *keyLog) statements() Statements {
	var columns []Column
	for _, name := range keysColumns {
		columns = append(columns, Column{Name: name, Type: "text"})
	}
	return l.sink.dialect.Statements(&l.table, columns)
}

// own returns the FROM and WHERE clauses that select the sink's entries, and the two parameters that they use.
func (l *keyLog) own() (from string, args []any) {
	s := l.sink
	return " FROM " + l.name() + " WHERE pipeline = " + s.db.Param(1) + " AND sink = " + s.db.Param(2), []any{s.cfg.Pipeline, s.cfg.Sink}
}

func (l *keyLog) countWaiting(ctx context.Context) (n int64, err error) {
	from, args := l.own()
	err = l.sink.queryValue(ctx, &n, "SELECT count(*)"+from+" AND stored_key <> '' AND record <> ''", args...)
	return n, err
}

func (l *keyLog) clear(ctx context.Context, tx *transaction) error {
	l.idle = false
	if !l.usable {
		return nil
	}
	from, args := l.own()
	return tx.exec(ctx, "DELETE"+from, args...)
}

// clearForRekey clears the log before an output that rewrites all rows of the sink. It remembers whether the log was
// complete, so that loadForms can carry that over.
func (l *keyLog) clearForRekey(ctx context.Context, tx *transaction) error {
	tx.rekeyed = append(tx.rekeyed, l.sink)
	if l.usable {
		from, args := l.own()
		texts, err := sqldb.Texts(tx.QueryContext(ctx, "SELECT record"+from+" AND stored_key = ''", args...))
		if err != nil {
			return err
		}
		var was keyForms
		l.wasComplete = len(texts) > 0 && json.Unmarshal([]byte(texts[0]), &was) == nil && !was.Incomplete
	}
	return l.clear(ctx, tx)
}

// write applies changes in order.
func (l *keyLog) write(ctx context.Context, tx *transaction, changes ...keyEntry) error {
	var c chunk
	for i, e := range changes {
		e.Pipeline, e.Sink = l.sink.cfg.Pipeline, l.sink.cfg.Sink
		c.add([]byte(jsonText(e)), e.Deleted)
		if len(c.array) < chunkBytes && i < len(changes)-1 {
			continue
		}
		if err := tx.apply(ctx, l.statements(), c.deletes, c.text(), c.rows); err != nil {
			return err
		}
		c.reset()
	}
	return nil
}

// warn logs each message once for each claim.
func (l *keyLog) warn(message string, args ...any) {
	if !l.warned[message] {
		l.warned[message] = true
		l.sink.cfg.Logger.Warn(message, append([]any{"table", l.sink.cfg.Table}, args...)...)
	}
}

func (l *keyLog) warnOfWaiting(args ...any) {
	l.warn("the table lacks a row because it takes another row's key for equal; the row waits in "+keysTable+
		" until the other is deleted", append(args, "remedy", "unless a key is only changing its spelling, "+oneSpelling)...)
}

// describeKey returns the part of a table's definition that the entries depend on. It is empty if the sink does not
// track spellings.
func (s *Sink) describeKey(t *shape) string {
	if len(t.styles) == 0 {
		return ""
	}
	parts := []string{s.cfg.Table}
	for _, i := range t.key {
		parts = append(parts, strings.TrimSpace(collated(t.columns[i].Name+" "+t.columns[i].BaseType(), t.columns[i])))
	}
	return strings.Join(parts, ", ")
}

// loadForms sets the forms before a write. It starts the log over, with the forms of the first record, if the table is
// empty or its key has been altered.
func (s *Sink) loadForms(ctx context.Context, tx *transaction, out *sink.Output) error {
	l, key := &s.keys, s.describeKey(&s.shape)
	if key == "" || l.idle || !l.usable && l.forms.Key != "" {
		return nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	filled := true
	if l.usable {
		var text string
		from, args := l.own()
		err := tx.QueryRowContext(ctx, "SELECT coalesce((SELECT record"+from+" AND stored_key = ''), '{}'), EXISTS (SELECT 1"+from+
			" AND stored_key > ''), EXISTS (SELECT 1 FROM "+sqldb.Quote(l.holders)+")", args...).Scan(&text, &l.hasEntries, &filled)
		if err != nil {
			return err
		}
		l.forms = (keyForms{})
		if json.Unmarshal([]byte(text), &l.forms) == nil && filled && l.forms.Key == key && len(l.forms.Of) == len(s.shape.key) {
			l.idle = !l.hasEntries
			return nil
		}
	}
	rewritesAll := slices.Contains(tx.rekeyed, s) && l.wasComplete
	l.forms = keyForms{Of: make([]form, len(s.shape.key)), Incomplete: filled && !rewritesAll}
	l.hasEntries = false
	for _, r := range out.All() {
		if _, err := s.object(r); err == nil {
			for k, i := range s.shape.key {
				l.forms.Of[k] = formOf(s.found[i], s.shape.styles[k])
			}
			l.forms.Key = key
			break
		}
	}
	if err := l.clear(ctx, tx); err != nil || !l.usable {
		return err
	}
	return l.write(ctx, tx, keyEntry{Record: jsonText(l.forms)})
}

// readEntries sets sharedKey.listed.
func (s *search) readEntries(ctx context.Context, keys []*sharedKey) (err error) {
	if !s.keys.hasEntries {
		return nil
	}
	byStored, wanted := map[string]*sharedKey{}, []string{}
	for _, k := range keys {
		byStored[k.stored] = k
		wanted = append(wanted, k.stored)
		k.listed = map[string]string{}
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	from, args := s.keys.own()
	var rows *sql.Rows
	query := "SELECT stored_key, spelling, record" + from + " AND stored_key IN (" + s.dialect.(keyed).texts(3) + ")"
	if rows, err = s.tx.QueryContext(ctx, query, append(args, jsonText(wanted))...); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var e keyEntry
		if err := rows.Scan(&e.StoredKey, &e.Spelling, &e.Record); err != nil {
			return err
		}
		byStored[e.StoredKey].listed[e.Spelling] = e.Record
	}
	return rows.Err()
}

// checkKeyLog reports missing permissions, and the rows that wait.
func (s *Sink) checkKeyLog(ctx context.Context, subject string, columns []Column) []doctor.Finding {
	l := s.newKeyLog()
	if _, ok := s.dialect.(postgres); ok && s.needsForms(columns) {
		var allowed bool
		err := s.db.QueryRowContext(ctx, `SELECT coalesce(bool_and(has_table_privilege(to_regclass($1), p)),
	(SELECT has_schema_privilege(relnamespace, 'CREATE') FROM pg_class WHERE oid = to_regclass($2)))
FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) p`, l.name(), sqldb.Quote(s.cfg.Table)).Scan(&allowed)
		if err != nil {
			return []doctor.Finding{doctor.Of(subject, s.failure("checking permissions", err))}
		}
		if !allowed {
			return []doctor.Finding{doctor.Of(subject, l.untracked())}
		}
	}
	if n, err := l.countWaiting(ctx); err == nil && n > 0 {
		return []doctor.Finding{{
			Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration, Remedy: oneSpelling,
			Text: fmt.Sprintf("it takes different keys for equal, so it lacks rows that wait in %s: %d", keysTable, n),
		}}
	}
	return nil
}
