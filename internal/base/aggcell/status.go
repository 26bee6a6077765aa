package aggcell

import (
	"errors"
	"fmt"
)

// Status says why an accumulator has failed, or is 0 if it has not. A failure is never cleared.
type Status uint8

const (
	CountOverflow Status = 1 + iota
	SumOverflow
	CannotHold
)

// Err returns the error that s stands for, or nil.
func (s Status) Err() error {
	switch s {
	case CountOverflow:
		return ErrCount
	case SumOverflow:
		return errSumDigits
	case CannotHold:
		return errors.New("a value that can't be stored")
	}
	return nil
}

// Open checks the tag of the first cell and returns what follows it.
func Open(cells []byte, want Tag) ([]byte, error) {
	switch {
	case len(cells) == 0:
		return nil, fmt.Errorf("nothing where %s is due", want)
	case Tag(cells[0]) != want:
		return nil, fmt.Errorf("it is %s, not %s", Tag(cells[0]), want)
	}
	return cells[1:], nil
}
