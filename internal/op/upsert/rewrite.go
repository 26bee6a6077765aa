package upsert

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// RewriteAppended rewrites the rows in the state of an Operator whose input is append-only.
func RewriteAppended(rewrite plan.RewriteValue) plan.RewriteRow {
	return func(stored plan.StoredRow) ([]byte, error) {
		val := enc.NewReader(stored.Value)
		appended := enc.NewReader(val.Bytes())
		identity := appended.Bytes()
		if err := cmp.Or(val.Done(), appended.Err()); err != nil {
			return nil, opstate.Corrupt(err)
		}
		row, err := rewrite(appended.Rest())
		return enc.AppendBytes(nil, AppendIdentified(nil, identity, row)), err
	}
}
