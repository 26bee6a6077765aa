package pgserve

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// expectCodes runs the statements of testdata/errors.sql. Each paragraph there begins with the code of its statements.
func expectCodes(c *client) {
	for paragraph := range strings.SplitSeq(string(must(os.ReadFile("testdata/errors.sql"))), "\n\n") {
		heading, statements, _ := strings.Cut(paragraph, "\n")
		want := "ERROR " + strings.Fields(heading)[1] + "; ready I"
		for text := range strings.Lines(statements) {
			if got := c.ask(text); !strings.HasSuffix(got, want) { // rows may come before the error
				c.Errorf("%s: got %.100s, want %s", strings.TrimSpace(text), got, want)
			}
		}
	}
}

func TestCodesOfErrors(t *testing.T) { expectCodes(connect(t, newWorld(t).serve(nil).url())) }

func TestCodesOfFailingViews(t *testing.T) {
	cases := []struct {
		query string
		want  pgerror.Code
	}{
		{"SELECT ln(id - 1) AS overflow FROM orders", pgerror.InvalidArgumentForLogarithm},
		{"SELECT (customer || ' division by zero')::int AS n FROM orders", pgerror.InvalidTextRepresentation},
		{"SELECT a.id FROM orders a LEFT JOIN orders b ON a.customer = b.customer AND sqrt(a.id - b.id) > 1", pgerror.InvalidArgumentForPower},
		{"SELECT (SELECT id FROM orders) AS id", pgerror.CardinalityViolation},
		{"SELECT (id - 1)::positive AS id FROM orders", pgerror.CheckViolation},
		{"SELECT id FROM orders WHERE 1 / (id - 1) > (SELECT count(*) FROM orders)", pgerror.DivisionByZero},
		{"SELECT id FROM orders WHERE ln(id - 1) < (SELECT avg(id) FROM orders)", pgerror.InvalidArgumentForLogarithm},
		{"SELECT id FROM orders WHERE id < ln((SELECT min(id) FROM orders) - 1)", pgerror.InvalidArgumentForLogarithm},
		{"SELECT id FROM orders WHERE ('2020-13-' || id)::date < now()", pgerror.DatetimeFieldOverflow},
		{"SELECT id FROM orders WHERE now() - ('2020-13-' || id)::date > id * interval '1 day'", pgerror.DatetimeFieldOverflow},
		{"SELECT id FROM orders WHERE (id - 1)::positive < (SELECT avg(id) FROM orders)", pgerror.CheckViolation},
	}
	var file strings.Builder
	file.WriteString("SET on_bad_record = 'fail_view'; CREATE DOMAIN positive AS int CHECK (VALUE > 0);\n" + shopFile)
	for i, c := range cases {
		fmt.Fprintf(&file, "CREATE MATERIALIZED VIEW stored%d AS %s;\nCREATE VIEW plain%[1]d AS %[2]s;\n", i, c.query)
	}
	session := connect(t, worldOf(t, "shop.sql", file.String()).serve(nil).url())
	for i, c := range cases {
		for _, kind := range []string{"stored", "plain"} {
			session.expect(fmt.Sprintf("SELECT * FROM %s%d ORDER BY 1", kind, i), "ERROR "+string(c.want)+"; ready I")
		}
	}
}

func TestAnUnavailableSlotKeepsTheCodeThatClientsRetry(t *testing.T) {
	moving := batch.NewError(batch.Transient, batch.CodeUnavailable, "read", errors.New("slot 1 is moving"), "try again")
	if e := explain(pgerror.Wrap(pgerror.SerializationFailure, moving)); e.code != "40001" || e.hint != "try again" {
		t.Errorf("got %+v", e)
	}
}
