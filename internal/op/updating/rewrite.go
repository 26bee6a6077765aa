package updating

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// RewriteRows converts the rows in a value of a Retractor, other than those of failures.
func RewriteRows(val []byte, convert plan.RewriteValue) ([]byte, error) {
	_, encoded := splitFinal(val)
	rows, err := readKeyed(nil, encoded)
	if err != nil {
		return nil, err
	}
	converted := slices.Clone(val[:len(val)-len(encoded)])
	for _, r := range rows {
		if r.passes() {
			if r.row, err = convert(r.row); err != nil {
				return nil, err
			}
		}
		converted = AppendKeyed(converted, r.key, r.row)
	}
	return converted, nil
}
