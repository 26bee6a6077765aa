package pgerror

import (
	"errors"
	"fmt"
	"testing"
)

func TestCodeOf(t *testing.T) {
	cause := New(DivisionByZero, "cause")
	for name, c := range map[string]struct {
		err  error
		want Code
	}{
		"nil":                 {Wrap(SyntaxError, nil), ""},
		"plain":               {errors.New("division by zero"), ""},
		"wrapped":             {fmt.Errorf("row 1: %w", cause), DivisionByZero},
		"joined":              {errors.Join(errors.New("other"), cause), DivisionByZero},
		"replaced":            {Errorf(SyntaxError, "row 1: %w", cause), SyntaxError},
		"below an empty code": {Wrap("", cause), DivisionByZero},
	} {
		if got := CodeOf(c.err); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	if err := Wrap(SyntaxError, cause); !errors.Is(err, cause) || err.Error() != "cause" {
		t.Errorf("a code has changed the error: %v", err)
	}
}

func TestStoredMessagesIgnoreTheUsersWords(t *testing.T) {
	for message, want := range map[string]Code{
		`overflow / n: division by zero`:               DivisionByZero,
		`s: "division by zero" is not a valid integer`: InvalidTextRepresentation,
		`f("integer out of range"): unknown cause`:     DataException,
	} {
		if got := OfStored(message); got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
}
