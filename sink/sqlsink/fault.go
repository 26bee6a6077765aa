package sqlsink

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// An error can look like the refusal of a row although the table would refuse any row: a sequence has outgrown its
// column or lags behind the values in it, or a partition is missing. Skipping those rows would drop all further output,
// so the sink stops.

const (
	textTooLong         = "22001"
	numberOutOfRange    = "22003"
	uniqueViolation     = "23505"
	checkViolation      = "23514"
	triggeredDataChange = "27000"
	stackDepthExceeded  = "54001"
)

// tableFault returns the error that stops the sink. It does not wrap its cause, so that callers do not mistake it for
// the refusal of a row.
func (s *Sink) tableFault(remedy, message string) error {
	return configError(remedy, "table %s refuses a row for a reason that is not in the row: %s", s.cfg.Table, message)
}

const remedyUnwritten = "correct the default or the constraint of the column that the sink does not write; " +
	"for a sequence, set it above the column's highest value with setval, or widen the column"

// faultOfTable returns an error if a row has violated a constraint on columns that do not depend on what the sink
// writes. A generated column may depend on it. So may a column that a trigger can set, unless a sequence fills it.
func faultOfTable(ctx context.Context, s *search, r *row, e *sqldb.PostgresError) error {
	if e.Code == triggeredDataChange && e.Routine != "exec_stmt_raise" {
		return s.tableFault("let an AFTER trigger change the rows, instead of a BEFORE trigger", postgresMessage(e))
	}
	// Rows are routed before NOT NULL is checked, so a row that lacks the partition key gets this error too.
	if e.Routine == "ExecFindPartition" && !strings.Contains(e.Detail, ") = (null)") {
		return s.tableFault("create the missing partition or a DEFAULT partition, and start again", postgresMessage(e))
	}
	subject := [4]string{e.SchemaName, e.TableName, e.ConstraintName, e.ColumnName}
	if e.TableName == "" || e.ConstraintName == "" && e.ColumnName == "" || s.ofRows[subject] {
		return nil
	}
	if err := laggingSequence(ctx, s, r, e); err != nil || r.deletes {
		return err
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var unwritten bool
	err := s.tx.QueryRowContext(ctx, `SELECT coalesce(bool_and(attname::text <> ALL ($6::text[]) AND attgenerated = '' AND (
	attidentity <> '' OR coalesce(pg_get_expr(adbin, adrelid) LIKE 'nextval(%', false) OR
	NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t.oid AND tgtype & 3 = 3))), false) -- BEFORE, FOR EACH ROW
FROM pg_attribute JOIN pg_class t ON t.oid = attrelid JOIN pg_namespace n ON n.oid = t.relnamespace
LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
WHERE n.nspname = $1 AND t.relname = $2 AND `+tableIdentity("t.oid")+` = $5 AND (attname = $4 OR
	EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.oid AND conname = $3 AND contype IN ('c', 'f') AND attnum = ANY (conkey)) OR
	EXISTS (SELECT FROM pg_index JOIN pg_class i ON i.oid = indexrelid
		WHERE indrelid = t.oid AND i.relname = $3 AND attnum = ANY (indkey) AND indexprs IS NULL AND indpred IS NULL))`,
		e.SchemaName, e.TableName, e.ConstraintName, e.ColumnName, s.shape.identity, s.cfg.Columns).Scan(&unwritten)
	if err == nil && unwritten {
		return s.tableFault(remedyUnwritten, postgresMessage(e))
	}
	if s.ofRows == nil {
		s.ofRows = map[[4]string]bool{}
	}
	s.ofRows[subject] = true
	return err
}

// laggingSequence returns an error if a trigger has violated a unique index because a sequence is behind the values in
// its column. The sequence may be used by a default or by the trigger itself. To rule out that the duplicate value came
// from the row, it writes the row again: a sequence then yields a new value, and the row yields the same one.
func laggingSequence(ctx context.Context, s *search, r *row, e *sqldb.PostgresError) error {
	if e.Code != uniqueViolation {
		return nil
	}
	drawn, err := s.callsNextval(ctx, e)
	drawn = drawn && e.Detail != ""
	if err != nil || !drawn && e.Where == "" {
		return err
	}
	query, cancel := s.limit(ctx)
	defer cancel()
	var counted bool
	err = s.tx.QueryRowContext(query, `SELECT
	coalesce(bool_and(attidentity <> '' OR coalesce(pg_get_expr(adbin, adrelid) LIKE 'nextval(%', false)), false)
FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_namespace n ON n.oid = i.relnamespace
JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
WHERE n.nspname = $1 AND i.relname = $2`, e.SchemaName, e.ConstraintName).Scan(&counted)
	if err != nil || !counted && !drawn {
		return err
	}
	_, refusal, err := s.try(ctx, []*row{r}, true)
	if err != nil {
		return err
	}
	// The detail is empty if the user may not read the columns.
	if again, ok := errors.AsType[*sqldb.PostgresError](refusal); ok && e.Detail != "" && again.Detail == e.Detail {
		return nil
	}
	return s.tableFault("set the sequence of table "+e.TableName+" above its column's highest value with setval", postgresMessage(e))
}

// overflowingSequence returns an error if a trigger has failed because a sequence has outgrown its column. It applies
// when a bigint did not fit a smaller integer type, and checks the sequences of the tables that the failed statement
// names. If the user may not read a sequence's current value, it checks the sequence's maximum instead.
func overflowingSequence(ctx context.Context, s *search, e *sqldb.PostgresError) error {
	bits, ok := map[string]int{"int82": 16, "int84": 32}[e.Routine]
	if !ok || e.Where == "" {
		return nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	columns, err := sqldb.Texts(s.tx.QueryContext(ctx, `SELECT t.relname || '.' || attname FROM pg_attrdef d
JOIN pg_class t ON t.oid = adrelid JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum
JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
JOIN pg_sequence ON seqrelid = refobjid
WHERE t.relpersistence <> 't' AND attlen = $2 AND CASE
	WHEN t.relname::text <> ALL (regexp_split_to_array($1::text || ' ' || lower($1::text), '\W+')) THEN false
	WHEN has_sequence_privilege(seqrelid, 'SELECT, USAGE') THEN pg_sequence_last_value(seqrelid) > $3
	ELSE seqmax > $3 END ORDER BY 1`, e.Where, bits/8, int64(1)<<(bits-1)-1))
	if err != nil || len(columns) == 0 {
		return err
	}
	return s.tableFault("widen the column "+strings.Join(columns, ", ")+", which its sequence has outgrown", postgresMessage(e))
}

// callsNextval reports whether a function that an error names draws from a sequence, directly or through another one. For
// an error that names no function, it looks at the triggers of the table that the error names.
func (s *search) callsNextval(ctx context.Context, e *sqldb.PostgresError) (calls bool, err error) {
	subject := e.Where + "\x00" + e.TableName
	if calls, known := s.drawing[subject]; known {
		return calls, nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	err = s.tx.QueryRowContext(ctx, `WITH RECURSIVE functions AS (
	SELECT p.oid, lower(proname) AS name, regexp_split_to_array(lower(CASE prosrc WHEN '' THEN pg_get_functiondef(p.oid) ELSE prosrc END), '\W+') AS words
	FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace WHERE nspname NOT IN ('pg_catalog', 'information_schema') AND prokind IN ('f', 'p')),
drawing (oid, name) AS (SELECT 0::oid, 'nextval' COLLATE "C" UNION SELECT f.oid, f.name COLLATE "C" FROM functions f JOIN drawing d ON d.name = ANY (words))
SELECT EXISTS (SELECT FROM drawing d WHERE d.name = ANY (regexp_split_to_array(lower($1::text), '\W+')) OR
	$1::text = '' AND EXISTS (SELECT FROM pg_trigger JOIN pg_class t ON t.oid = tgrelid WHERE tgfoid = d.oid AND t.relname = $2))`,
		e.Where, e.TableName).Scan(&calls)
	if s.drawing == nil {
		s.drawing = map[string]bool{}
	}
	s.drawing[subject] = calls
	return calls, err
}

// measurable matches the types whose values can be too large or too long.
var measurable = regexp.MustCompile(`^(smallint|integer|bigint|numeric|real|double precision|money|text|character)`)

// overflowingNextval decides whether a value that exceeded a limit came from the row or from a trigger's call of
// nextval. It retries the row with 1 in place of each value, and then of all values. If the table refuses every
// variant, the sequence is at fault, and it returns an error. The key is never replaced, because another key could turn
// an insert into an update, which fires other triggers.
func overflowingNextval(ctx context.Context, s *search, r *row, e *sqldb.PostgresError) error {
	if calls, err := s.callsNextval(ctx, e); err != nil || !calls {
		return err
	}
	columns := s.shape.columns
	for changed := range len(columns) + 1 { // the last round changes all
		if err := s.scan.Scan(r.object, s.found); err != nil {
			return err
		}
		for i, c := range columns {
			if (i == changed || changed == len(columns)) && measurable.MatchString(c.BaseType()) && !slices.Contains(s.shape.key, i) && !r.deletes {
				s.found[i] = jsonscan.Field{Kind: jsonscan.Number, Raw: []byte("1")}
			}
		}
		var probe chunk
		probe.add(s.appendFound(nil, func(int) bool { return true }), r.deletes)
		refusal := s.send(ctx, s.tx, &probe, 1)
		if refusal != nil && !s.refuses(refusal) {
			return refusal
		}
		if err := s.undo(ctx, s.tx, beforePiece, e); err != nil || refusal == nil {
			return err
		}
	}
	return s.tableFault("widen the column or the variable that takes the value of nextval in the trigger, or restart its sequence; "+
		"if a value of the row is too large instead, let a CHECK constraint or the pipeline reject it",
		postgresMessage(e))
}

// faultBesideValues is called for a data error in a row whose values all fit their columns. It evaluates the defaults of
// the other columns, and returns an error if one of them fails.
func faultBesideValues(ctx context.Context, s *search, r *row, e *sqldb.PostgresError) error {
	if e.Code == stackDepthExceeded {
		return s.tableFault("end the recursion in the table's triggers or functions", postgresMessage(e))
	}
	if err := overflowingSequence(ctx, s, e); err != nil {
		return err
	}
	if (e.Code == numberOutOfRange || e.Code == textTooLong) && e.Where != "" {
		if err := overflowingNextval(ctx, s, r, e); err != nil {
			return err
		}
	}
	query, cancel := s.limit(ctx)
	defer cancel()
	defaults, err := sqldb.Texts(s.tx.QueryContext(query, `SELECT
	format('(%s)::%s', coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(typdefaultbin, 0), 'NULL'), format_type(atttypid, atttypmod))
FROM pg_attribute JOIN pg_type y ON y.oid = atttypid LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
WHERE attrelid = to_regclass($1) AND attnum > 0 AND attgenerated = '' AND attname::text <> ALL ($2::text[])
AND (atthasdef OR typtype = 'd')`, sqldb.Quote(s.cfg.Table), s.cfg.Columns))
	if err != nil || len(defaults) == 0 {
		return err
	}
	if err = s.tx.exec(ctx, "SELECT "+strings.Join(defaults, ", ")); s.refuses(err) {
		return s.tableFault(remedyUnwritten, postgresMessage(e))
	}
	return err
}

// sqliteFaultOfTable is faultOfTable for a message that names none of the written columns.
func sqliteFaultOfTable(ctx context.Context, s *search, message string) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	columns, err := s.db.Columns(ctx, s.tx, sqldb.Quote(s.cfg.Table))
	if err != nil {
		return err
	}
	named := slices.DeleteFunc(columns, func(c Column) bool {
		name := " " + s.cfg.bareTable() + "." + c.Name
		return !strings.Contains(message, name+" ") && !strings.Contains(message, name+",")
	})
	if len(named) == 0 || slices.ContainsFunc(named, func(c Column) bool { return c.Computed }) {
		return nil
	}
	var triggered bool // a trigger may have derived the column from the row
	err = s.tx.QueryRowContext(ctx, "SELECT count(*) > 0 FROM sqlite_master WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE",
		s.cfg.bareTable()).Scan(&triggered)
	if err != nil || triggered {
		return err
	}
	return s.tableFault("correct the default or the constraint of the column that the sink does not write", message)
}
