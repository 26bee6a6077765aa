package pgserve

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
)

// sqlError is an error as the client gets it.
type sqlError struct {
	code          pgerror.Code
	message, hint string
	routine       string // the function of PostgreSQL that raises the error, where drivers look for it
	position      int    // in the statement's text, in characters from 1; 0 for none
}

func (e *sqlError) Error() string          { return e.message }
func (e *sqlError) SQLState() pgerror.Code { return e.code }

func failure(code pgerror.Code, format string, args ...any) *sqlError {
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
	return &pgproto3.ErrorResponse{
		Severity: severity, SeverityUnlocalized: severity, Code: string(e.code),
		Message: field(e.message), Hint: field(e.hint), Position: int32(e.position), Routine: e.routine,
	}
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

// explain returns any error as the client gets it. The caller must not modify the result.
func explain(err error) *sqlError {
	if e, ok := errors.AsType[*sqlError](err); ok {
		return e
	}
	code := pgerror.CodeOf(err)
	if mistake, ok := errors.AsType[*parse.Error](err); ok {
		return &sqlError{code: cmp.Or(code, pgerror.SyntaxErrorOrAccessRuleViolation), message: mistake.Msg, hint: mistake.Hint}
	}
	e := &sqlError{code: cmp.Or(code, pgerror.DataException), message: err.Error()}
	if classified, ok := errors.AsType[*batch.Error](err); ok {
		if code != pgerror.SerializationFailure { // clients retry that, whatever has caused it
			e.code = cmp.Or(codeOfFault(classified), e.code)
		}
		e.hint = classified.Remedy
		if classified.Err != nil {
			e.message = classified.Err.Error()
		}
	}
	if errors.Is(err, adhoc.ErrResultChanged) { // drivers prepare a statement again when they see these
		e.message = adhoc.ErrResultChanged.Error()
		e.routine = "RevalidateCachedQuery"
	}
	return e
}

// codeOfFault returns the code for a failure of the pipeline or its store, and none for that of a query or a row.
func codeOfFault(e *batch.Error) pgerror.Code {
	switch {
	case e.Code == batch.CodeInternal:
		return pgerror.InternalError
	case e.Code == batch.CodeStoreDamaged:
		return pgerror.DataCorrupted
	case e.Code == batch.CodeTimeout:
		return pgerror.QueryCanceled
	case e.Code == batch.CodeUnavailable:
		return pgerror.SystemError
	case e.Kind == batch.Transient, e.Code == batch.CodeSuspended: // such as a table that is still loading
		return pgerror.ObjectNotInPrerequisiteState
	}
	return ""
}
