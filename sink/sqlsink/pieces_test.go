package sqlsink

import (
	"context"
	"slices"
	"testing"
	"time"
)

// writeInPieces simulates attempts at one batch until one succeeds. It returns their number, and the statements of the
// last one.
func writeInPieces(t *testing.T, p *pieceSize, costs []time.Duration) (attempts, statements int) {
	attempt := func() bool {
		statements = 0
		for rest := costs; len(rest) > 0; statements++ {
			n := min(p.rows(), len(rest))
			var took time.Duration
			for _, cost := range rest[:n] {
				took += cost
			}
			if took >= DefaultTimeout {
				p.note(n, DefaultTimeout, DefaultTimeout, context.DeadlineExceeded)
				return false
			}
			p.note(n, took, DefaultTimeout, nil)
			rest = rest[n:]
		}
		return true
	}
	for attempts = 1; !attempt(); attempts++ {
		if attempts == 10 {
			t.Fatal("each attempt times out")
		}
	}
	p.committed()
	return attempts, statements
}

func TestPiecesFitTheTimeout(t *testing.T) {
	rows := func(n int, cost time.Duration) []time.Duration { return slices.Repeat([]time.Duration{cost}, n) }
	for name, c := range map[string]struct {
		costs                []time.Duration
		attempts, statements int
	}{
		"a fast table":          {rows(1_000_000, time.Microsecond), 1, 3},
		"a millisecond a row":   {rows(60_000, time.Millisecond), 1, 20},
		"a second a row":        {rows(5000, time.Second), 3, 1700},
		"cheap deletions first": {slices.Concat(rows(4096, 0), rows(60_000, time.Millisecond)), 2, 25},
	} {
		t.Run(name, func(t *testing.T) {
			var p pieceSize
			if attempts, statements := writeInPieces(t, &p, c.costs); attempts > c.attempts || statements > c.statements {
				t.Errorf("%d attempts, the last with %d statements", attempts, statements)
			}
			if _, statements := writeInPieces(t, &p, rows(1_000_000, time.Microsecond)); statements > 6 {
				t.Errorf("%d statements after the table has become fast", statements)
			}
		})
	}
}

func TestAStatementThatIsAlwaysSlowKeepsItsRows(t *testing.T) {
	for _, took := range []time.Duration{4 * time.Second, 7 * time.Second, 25 * time.Second} {
		var p pieceSize
		for range 100 {
			p.note(p.rows(), took, DefaultTimeout, nil)
		}
		if p.rows() < firstPieceRows {
			t.Errorf("a piece has %d rows if each statement takes %s", p.rows(), took)
		}
	}
}

func TestSlowStatementsRegainTheirRowsAfterATimeout(t *testing.T) {
	var p pieceSize
	p.note(10, DefaultTimeout, DefaultTimeout, context.DeadlineExceeded)
	p.committed()
	for range 20 {
		p.note(p.rows(), 7*time.Second, DefaultTimeout, nil)
	}
	if p.rows() != firstPieceRows {
		t.Errorf("a piece has %d rows", p.rows())
	}
}

func TestAPieceEndsBetweenSourceRecords(t *testing.T) {
	p := pieceSize{estimate: 3}
	var pairs, unnumbered []*row
	for i := range int64(200) {
		pairs = append(pairs, &row{offset: i / 2})
		unnumbered = append(unnumbered, &row{})
	}
	if n := len(p.first(pairs)); n != 4 {
		t.Errorf("a piece has %d rows of pairs", n)
	}
	if n := len(p.first(unnumbered)); n != 3+mostRelated {
		t.Errorf("a piece has %d rows of one record", n)
	}
}
