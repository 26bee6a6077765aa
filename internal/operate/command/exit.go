package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/secret"
	"github.com/tridentd/tridentd/internal/runtime/replay"
)

// The exit codes.
const (
	exitDone      = 0
	exitFailed    = 1
	exitUsage     = 2
	exitDifferent = 3 // a verification found a difference
	exitStop      = 4 // a run stopped with an error that a restart does not fix
)

// exitError sets the exit code for an error explicitly.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// runError sets the exit code for the failure of a run.
func runError(err error) error {
	if err == nil {
		return nil
	}
	if batch.KindOf(err) != batch.Permanent {
		return &exitError{exitFailed, err}
	}
	switch batch.CodeOf(err) {
	case batch.CodeConfiguration, batch.CodeTopicMissing:
		return &exitError{exitUsage, err}
	case batch.CodeStoreInUse, batch.CodeStoreFull, batch.CodeLockHeld, batch.CodeLockLost:
		return &exitError{exitFailed, err}
	}
	return &exitError{exitStop, err}
}

// errorLine formats the error that ends a command. It ends in the error's code, by which docs/troubleshooting.md is
// indexed, if the error has one.
func errorLine(err error) string {
	text := strings.TrimRight(err.Error(), "\n")
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return fmt.Sprintf("%s [code=%s]", text, e.Code)
	}
	return text
}

// maskArguments masks the passwords of the arguments that a message repeats, such as a URL in the place of a file.
func maskArguments(text string, args []string) string {
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			_, arg, _ = strings.Cut(arg, "=")
		}
		if masked := secret.MaskPasswords(arg); masked != arg {
			text = strings.NewReplacer(arg, masked, strconv.Quote(arg), strconv.Quote(masked)).Replace(text)
		}
	}
	return text
}

// exitCode returns the exit code for the result of a command.
func exitCode(err error) int {
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.code
	}
	switch _, different := errors.AsType[*replay.Different](err); {
	case err == nil:
		return exitDone
	case different:
		return exitDifferent
	case cmdline.IsUsageError(err):
		return exitUsage
	}
	return exitFailed
}
