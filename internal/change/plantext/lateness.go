package plantext

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/state"
)

// The groups of sessions that can retract have their allowed lateness as a column without a type, unless it is 0:
//
//	allowed lateness DURATION
const latenessPrefix = "allowed lateness "

func isLateness(c state.Column) bool {
	return c.Type == "" && strings.HasPrefix(c.Name, latenessPrefix)
}

// LatenessColumns returns the column for an allowed lateness, or none.
func LatenessColumns(lateness time.Duration) []state.Column {
	if lateness == 0 {
		return nil
	}
	return []state.Column{{Name: latenessPrefix + lateness.String()}}
}

// LatenessIn returns the allowed lateness among some columns, or 0.
func LatenessIn(columns []state.Column) time.Duration {
	i := slices.IndexFunc(columns, isLateness)
	if i < 0 {
		return 0
	}
	lateness, _ := time.ParseDuration(strings.TrimPrefix(columns[i].Name, latenessPrefix)) // 0 allows no edit
	return lateness
}

// WithLateness replaces the allowed lateness among some columns, if they have one.
func WithLateness(columns []state.Column, lateness time.Duration) []state.Column {
	i := slices.IndexFunc(columns, isLateness)
	if i < 0 {
		return columns
	}
	return slices.Concat(columns[:i], LatenessColumns(lateness), columns[i+1:])
}
