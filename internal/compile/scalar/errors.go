package scalar

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Error is one mistake in an expression.
type Error struct {
	Offset int          // in bytes from the beginning of the source
	Msg    string       // what is wrong
	Hint   string       // what to write instead; may be empty
	Cause  error        // identifies the kind of mistake for callers that treat it specially; comparable, and usually nil
	Code   pgerror.Code // set for a mistake in SQL
}

// SQLState implements pgerror.Coded.
func (e *Error) SQLState() pgerror.Code { return e.Code }

func (e *Error) Error() string {
	if e.Hint == "" {
		return fmt.Sprintf("offset %d: %s", e.Offset, e.Msg)
	}
	return fmt.Sprintf("offset %d: %s (%s)", e.Offset, e.Msg, e.Hint)
}

// Errors are all mistakes of an expression, ordered by offset.
type Errors []*Error

func (es Errors) Error() string {
	var b strings.Builder
	for i, e := range es {
		if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(e.Error())
	}
	return b.String()
}

// Add appends a mistake, once: an operand of a chained comparison is visited twice.
func (es *Errors) Add(e *Error) {
	for _, have := range *es {
		if *have == *e {
			return
		}
	}
	*es = append(*es, e)
}

// Sorted sorts the mistakes by offset and returns them.
func (es Errors) Sorted() Errors {
	slices.SortStableFunc(es, func(a, b *Error) int { return a.Offset - b.Offset })
	return es
}

// Arity returns the message for a call with the wrong number of arguments. most is negative if there is no limit.
func Arity(fn string, least, most, have int) string {
	var need string
	switch {
	case most < 0:
		need = fmt.Sprintf("%d or more arguments", least)
	case least == most && least == 1:
		need = "one argument"
	case least == most && least == 0:
		need = "no argument"
	case least == most:
		need = fmt.Sprintf("%d arguments", least)
	case least+1 == most:
		need = fmt.Sprintf("%d or %d arguments", least, most)
	default:
		need = fmt.Sprintf("%d to %d arguments", least, most)
	}
	return fmt.Sprintf("%s() takes %s, not %d", fn, need, have)
}

// LongestText bounds what messages quote of an expression or a value, in bytes.
const LongestText = 60

// Cut shortens a text for a message.
func Cut(s string) string {
	if len(s) <= LongestText {
		return s
	}
	n := 0
	for i := range s {
		if i > LongestText {
			break
		}
		n = i
	}
	return s[:n] + "…"
}
