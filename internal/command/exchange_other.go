//go:build !linux

package command

import "errors"

// exchange swaps two directories in one step, where that is known how.
func exchange(_, _ string) error { return errors.ErrUnsupported }
