//go:build realsql

package sqlexpr_test

import (
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

func TestTypesAreDescribedAsInTheCatalog(t *testing.T) {
	j := newJudge(t, generator{rand.New(rand.NewPCG(1, 1))}, sqlfunc.Locale{})
	declared := words("timestamp(0)|timestamptz(3)[]|varchar(7)[]|char|bpchar|bit(9)|varbit|timetz|tstzrange[]|money|xml|tsvector|point")
	for _, c := range columns {
		declared = append(declared, c.declared)
	}
	for _, name := range declared {
		ours := bind("NULL::" + name).Value.Type
		if ours.Elem().IsEnum() {
			continue
		}
		described, err := j.conn.PgConn().Prepare(t.Context(), "", "SELECT NULL::"+name, nil)
		if err != nil {
			t.Fatal(err)
		}
		f, formatted := described.Fields[0], ""
		if err := j.conn.QueryRow(t.Context(), "SELECT format_type($1, $2)", f.DataTypeOID, f.TypeModifier).Scan(&formatted); err != nil {
			t.Fatal(err)
		}
		if ours.OID() != f.DataTypeOID || ours.Modifier() != f.TypeModifier || ours.Format() != formatted {
			t.Errorf("%s is %s with the OID %d and the modifier %d, but %s with %d and %d in PostgreSQL",
				name, ours.Format(), ours.OID(), ours.Modifier(), formatted, f.DataTypeOID, f.TypeModifier)
		}
		if back, ok := sqltype.OfOID(f.DataTypeOID, f.TypeModifier); !ok || back != ours {
			t.Errorf("the OID and the modifier of %s give %s", name, back)
		}
	}
}
