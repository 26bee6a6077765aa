package value

import (
	"errors"
	"fmt"
	"strings"
)

// fieldError is an error in a part of a value.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string {
	if e.path == "" {
		return e.err.Error()
	}
	return fmt.Sprintf("field %s: %v", strings.TrimPrefix(e.path, "."), e.err)
}

func (e *fieldError) Unwrap() error { return e.err }

// within prepends a step to the path of an error, which may be nil or have no path yet.
func within(step string, err error) error {
	if _, hasPath := errors.AsType[*fieldError](err); hasPath || err == nil {
		return extendPath(step, err)
	}
	return &fieldError{step, err}
}

// extendPath is like within, but returns an error without a path as it is.
func extendPath(step string, err error) error {
	const longest = 300 // the path into a cycle has no end
	if e, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{fmt.Sprintf("%.*s", longest, step+e.path), e.err}
	}
	return err
}
