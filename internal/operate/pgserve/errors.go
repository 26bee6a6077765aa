package pgserve

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// The SQLSTATEs that this package names, from the appendix "PostgreSQL Error Codes".
const (
	generalWarning           = "01000"
	protocolViolation        = "08P01"
	featureNotSupported      = "0A000"
	dataException            = "22000"
	invalidEncoding          = "22021"
	invalidParameterValue    = "22023"
	invalidBinary            = "22P03"
	activeTransaction        = "25001"
	readOnlyTransaction      = "25006"
	noActiveTransaction      = "25P01"
	inFailedTransaction      = "25P02"
	idleInTransactionTimeout = "25P03"
	invalidStatementName     = "26000"
	invalidAuthorization     = "28000"
	invalidPassword          = "28P01"
	invalidCursorName        = "34000"
	invalidSavepoint         = "3B001"
	serializationFailure     = "40001"
	invalidQuery             = "42000"
	syntaxError              = "42601"
	undefinedColumn          = "42703"
	undefinedObject          = "42704"
	undefinedTable           = "42P01"
	duplicateCursor          = "42P03"
	duplicateStatement       = "42P05"
	diskFull                 = "53100"
	outOfMemory              = "53200"
	tooManyConnections       = "53300"
	limitExceeded            = "54000"
	wrongState               = "55000"
	cannotChangeSetting      = "55P02"
	queryCanceled            = "57014"
	adminShutdown            = "57P01"
	cannotConnectNow         = "57P03"
	idleSessionTimeout       = "57P05"
	systemError              = "58000"
	internalError            = "XX000"
	dataCorrupted            = "XX001"
)

// sqlError is an error as the client gets it.
type sqlError struct {
	code, message, hint string
	position            int // in the statement's text, in characters from 1; 0 for none
}

func (e *sqlError) Error() string { return e.message }

func failure(code, format string, args ...any) *sqlError {
	return &sqlError{code: code, message: fmt.Sprintf(format, args...)}
}

func (e *sqlError) withHint(hint string) *sqlError {
	hinted := *e
	hinted.hint = hint
	return &hinted
}

func (e *sqlError) response(severity string) *pgproto3.ErrorResponse {
	const longest = 4 << 10
	field := func(text string) string { return strings.ReplaceAll(clip(text, longest), "\x00", `\0`) }
	r := &pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: e.code, Message: field(e.message), Hint: field(e.hint),
		Position: int32(e.position),
	}
	if e.message == adhoc.ErrResultChanged.Error() { // drivers prepare a statement again when they see this routine
		r.Routine = "RevalidateCachedQuery"
	}
	return r
}

// locate gives a mistake in a statement its position in the text.
func locate(err error, text string) error {
	mistake, ok := errors.AsType[*parse.Error](err)
	if _, explained := errors.AsType[*sqlError](err); !ok || explained || mistake.Offset > len(text) {
		return err
	}
	e := *explain(err)
	e.position = utf8.RuneCountInString(text[:mistake.Offset]) + 1
	return &e
}

// causes has the SQLSTATE of each error that other packages export.
var causes = []struct {
	err  error
	code string
}{
	{sqlquery.ErrNoRelation, undefinedTable},
	{sqlquery.ErrNoColumn, undefinedColumn},
	{adhoc.ErrMemory, outOfMemory},
	{adhoc.ErrDisk, diskFull},
	{adhoc.ErrResultChanged, featureNotSupported},
	{pgvalue.ErrBinary, invalidBinary},
	{pgvalue.ErrEncoding, invalidEncoding},
	{pgvalue.ErrNoBinary, featureNotSupported},
}

// explain returns any error as the client gets it. The caller must not modify the result.
func explain(err error) *sqlError {
	if e, ok := errors.AsType[*sqlError](err); ok {
		return e
	}
	e, cause := &sqlError{message: err.Error()}, err
	coded, isCoded := errors.AsType[*batch.Error](err)
	switch mistake, isMistake := errors.AsType[*parse.Error](err); {
	case isMistake:
		e.message, e.hint, e.code, cause = mistake.Msg, mistake.Hint, stateOfMessage(mistake.Msg, invalidQuery), mistake.Cause
	case isCoded:
		if coded.Err != nil {
			e.message = coded.Err.Error()
		}
		e.hint, e.code = coded.Remedy, stateOfCode(coded, e.message)
	default:
		e.code = stateOfMessage(e.message, dataException)
	}
	for _, c := range causes {
		if errors.Is(cause, c.err) {
			e.code = c.code
		}
	}
	if errors.Is(cause, adhoc.ErrResultChanged) {
		e.message = adhoc.ErrResultChanged.Error()
	}
	return e
}

func stateOfCode(e *batch.Error, message string) string {
	switch code := batch.CodeOf(e); {
	case code == batch.CodeInternal:
		return internalError
	case code == batch.CodeStoreDamaged:
		return dataCorrupted
	case code == batch.CodeTimeout:
		return queryCanceled
	case code == batch.CodeUnavailable:
		return systemError
	case batch.KindOf(e) == batch.Transient: // such as a table that is still loading
		return wrongState
	}
	return stateOfMessage(message, dataException)
}

// messages has the SQLSTATE for the messages of the binder and of SQL's functions, which carry no code of their own.
// The first pattern that matches decides.
var messages = [][2]string{
	{"22012", `division by zero`},
	{"22007", `is not a date or a timestamp|is not an interval|is not a valid (date|time)`},
	{"22P02", `is not a valid |is not a label|is not a value of`},
	{"22008", `(interval|timestamp|date|time of day)( is)? out of range|there is no date`},
	{"22003", `out of range|is too large for|digits before or after|overflow`},
	{"22001", `is too long for`},
	{"21000", `has more than one row`},
	{"2201B", `the regular expression .* (is invalid|has )`},
	{"22004", `null values cannot be formatted`},
	{"22011", `length of a substring`},
	{"22025", `escape character|ESCAPE needs`},
	{"2201W", `LIMIT must not be negative`},
	{"2201X", `OFFSET must not be negative`},
	{"22021", `not valid UTF-8`},
	{"22023", `the step cannot be zero|a jsonb \w+ cannot be cast|the jsonb value is of type|unknown time zone|is not a unit|invalid value for`},
	{"42P01", `^there is no table |relation ".*" does not exist`},
	{"3F000", `has no schema |there is no schema |schema ".*" does not exist`},
	{"42703", `has no column |^there is no column `},
	{"42704", `^there is no type |(type|role) ".*" does not exist|unrecognized configuration parameter`},
	{"42883", `^there is no (function|operator) |^the function .* does not exist|cannot compare |cannot be compared|function ".*" does not exist`},
	{"42702", `^column .* is ambiguous| in (ORDER|GROUP) BY is ambiguous`},
	{"42725", `is ambiguous`},
	{"42712", `has two tables named`},
	{"42803", `aggregate functions are not allowed|is neither grouped by`},
	{"42P20", `window functions are not allowed`},
	{"42P10", `must be the number of a result|with SELECT DISTINCT|expressions of DISTINCT ON`},
	{"42846", `cannot be cast to`},
	{"42804", `needs a boolean|cannot combine |, but .* is needed`},
	{"42P02", `there is no parameter`},
	{"42P18", `type of .* is unknown|could not determine`},
	{"54001", `too complex|nested more than`},
	{"54000", `take more than \d+ MiB|is longer than|can set at most`},
	{"55P02", `parameter ".*" cannot be changed`},
	{"0A000", `not supported|supported only|has one dimension here`},
}

var messagePatterns = sync.OnceValue(func() (all []*regexp.Regexp) {
	for _, m := range messages {
		all = append(all, regexp.MustCompile(m[1]))
	}
	return all
})

func stateOfMessage(message, otherwise string) string {
	for i, pattern := range messagePatterns() {
		if pattern.MatchString(message) {
			return messages[i][0]
		}
	}
	return otherwise
}
