//go:build realsql

package sqlexpr_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/answers"
)

// With the flag -record, this test writes PostgreSQL's answers to testdata: see package answers.
func TestRecordedAnswersAreThoseOfPostgreSQL(t *testing.T) { answers.Record(t) }
