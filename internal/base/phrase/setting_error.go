package phrase

import (
	"errors"
	"fmt"
	"strings"
)

// SettingErrorf returns the error for a wrong setting. Dots separate the keys of its path, with which the text begins.
func SettingErrorf(path, format string, args ...any) error {
	return &settingError{path, fmt.Errorf(format, args...)}
}

type settingError struct {
	path  string
	cause error
}

func (e *settingError) Error() string { return e.path + ": " + e.cause.Error() }
func (e *settingError) Unwrap() error { return e.cause }

// SettingOf returns the keys of the setting that an error of SettingErrorf is about, or nil for any other error. A front
// end reports the error at that position of the file.
func SettingOf(err error) []string {
	if e, ok := errors.AsType[*settingError](err); ok {
		return strings.Split(e.path, ".")
	}
	return nil
}
