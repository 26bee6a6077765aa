package backlog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// results holds what a run has left, by a subject such as "state totals".
type results map[string]*result

// result holds the rows of one subject as text, by their encoded keys. Rows without a key have the key "".
type result struct {
	rows    map[string][]string
	ordered bool // the order of the rows of a key matters, unless that is ""
}

// of returns the result of a subject, which is empty at first.
func (all results) of(subject string) *result {
	if all[subject] == nil {
		all[subject] = &result{rows: map[string][]string{}}
	}
	return all[subject]
}

func (r *result) add(key []byte, row string) { r.rows[string(key)] = append(r.rows[string(key)], row) }

// diff returns a line for each subject that differs in got.
func (all results) diff(got results) (lines []string) {
	for _, subject := range keysOfBoth(all, got) {
		key, difference := all.of(subject).diff(got.of(subject))
		if key != "" {
			subject += ", key " + value.KeyText([]byte(key))
		}
		if difference != "" {
			lines = append(lines, subject+": "+difference)
		}
	}
	return lines
}

// diff describes the first key whose rows differ in got. The description is empty if there is none.
func (r *result) diff(got *result) (key, difference string) {
	for _, key := range keysOfBoth(r.rows, got.rows) {
		compare := diffUnordered
		if r.ordered && key != "" {
			compare = diffOrdered
		}
		if difference := compare(r.rows[key], got.rows[key]); difference != "" {
			return key, difference
		}
	}
	return "", ""
}

func diffOrdered(want, got []string) string {
	for i := range max(len(want), len(got)) {
		if i == len(want) || i == len(got) || want[i] != got[i] {
			return fmt.Sprintf("record %d: %s", i+1, contrast(want[i:], got[i:]))
		}
	}
	return ""
}

func diffUnordered(want, got []string) string {
	return contrast(without(want, got), without(got, want))
}

// without returns the rows that remain if each of others removes an equal one.
func without(rows, others []string) (rest []string) {
	counts := map[string]int{}
	for _, row := range others {
		counts[row]++
	}
	for _, row := range rows {
		counts[row]--
		if counts[row] < 0 {
			rest = append(rest, row)
		}
	}
	return rest
}

// contrast describes the first missing and the first unexpected row.
func contrast(missing, unexpected []string) string {
	switch {
	case len(missing) > 0 && len(unexpected) > 0:
		return unexpected[0] + " instead of " + missing[0]
	case len(missing) > 0:
		return "missing " + missing[0]
	case len(unexpected) > 0:
		return "unexpected " + unexpected[0]
	}
	return ""
}

func keysOfBoth[V any](a, b map[string]V) []string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return slices.Sorted(maps.Keys(both))
}
