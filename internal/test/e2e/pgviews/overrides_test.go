//go:build realsql

package pgviews_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresCastsAndOperatorsThatEqualTheBuiltInOnes(t *testing.T) {
	t.Parallel()
	const (
		table     = "t (id int PRIMARY KEY, n int, price numeric(6,2), code varchar(5))"
		overrides = `
CREATE FUNCTION spelled(int) RETURNS text STRICT LANGUAGE sql AS 'SELECT textin(int4out($1))';
CREATE CAST (int AS text) WITH FUNCTION spelled(int) AS ASSIGNMENT;
CREATE FUNCTION parsed(varchar) RETURNS int RETURN $1::text::int;
CREATE CAST (varchar AS int) WITH FUNCTION parsed(varchar) AS ASSIGNMENT;
CREATE FUNCTION times(numeric, int) RETURNS numeric RETURN $1 * $2::numeric;
CREATE OPERATOR * (leftarg = numeric, rightarg = int, function = times);
`
	)
	r := e2e.NewReplicated(t, overrides+"CREATE TABLE "+table+"; INSERT INTO t VALUES (1, -3, 1.50, ' 07'), (2, NULL, 2, NULL)")
	r.Declare(overrides, []string{table}, "v", "SELECT id, n::text AS n, code::int AS code, (price * n)::text AS total FROM t")
	r.CatchesUp()
}
