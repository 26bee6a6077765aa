package plantext

import (
	"regexp"
	"slices"
	"strings"
)

// The definitions of 250828ac and earlier releases have the settings of an operator only in the text of its steps. This
// file finds those that make its stored rows unusable, and that its schema does not show. Later definitions store them
// separately, so the patterns never need to cover anything new.

// fixedSettings match the last two steps before a state, with a newline between them. Their groups are the settings.
var fixedSettings = []*regexp.Regexp{
	// An interval join in Go.
	regexp.MustCompile(`(?m)^((?:left_|right_|full_|anti_)?join)\n(?:within \S+|between \S+ and \S+|(in window .*))\z`),
	// A join of updating streams in Go.
	regexp.MustCompile(`(?m)^(inner|left|right|full|semi|anti) join on .*\z`),
	// A join in YAML.
	regexp.MustCompile(`(?m)^join (\w+) with \S+ on (.*?) (?:within|between|(unbounded)|in (window \w+ \S+(?: offset \S+)?(?: zone \S+)?)).*\z`),
	// A deduplication in Go, and one in YAML.
	regexp.MustCompile(`(?m)^(first|last) by .*\z`),
	regexp.MustCompile(`(?m)^dedup by .*( keep last).*\z`),
	// The TTL of an aggregate, in either language.
	regexp.MustCompile(`(?m)^aggregate(?:\n| .*, )ttl \S+ of (\w+) time.*\z`),
}

// FixedSettings returns those settings of the operator at the end of a path that no edit may change. The result is good
// only for a comparison with that of another path.
func FixedSettings(steps []string) []string {
	own := strings.Join(steps[max(len(steps)-2, 0):], "\n")
	for _, pattern := range fixedSettings {
		if match := pattern.FindStringSubmatch(own); match != nil {
			return match[1:]
		}
	}
	return nil
}

// LastWindow returns the last step of a path that declares windows, or "".
func LastWindow(steps []string) string {
	for _, step := range slices.Backward(steps) {
		if strings.HasPrefix(step, "window ") {
			return step
		}
	}
	return ""
}

// The step of an updater has these marks for its timer handlers.
const (
	EventTimersMark = ", timers in event time"
	BatchTimersMark = ", timers in batch time"
)

// TimerHandlers reports for which clocks the step of an updater has a handler.
func TimerHandlers(step string) (event, batch bool) {
	return strings.Contains(step, EventTimersMark), strings.Contains(step, BatchTimersMark)
}
