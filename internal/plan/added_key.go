package plan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// addedKey is the column that a sink in SQL adds if its query has no key.
const addedKey = "tridentd_key"

const remedyPinKey = "to keep that column, give the sink the option key = '" + addedKey + "'"

func (p *Plan) addsKey(sink string) bool {
	return p.Definition != nil && slices.Equal(p.Definition.SinkForms[sink].Key, []string{addedKey})
}

func unpinnedKeyError(sink string) error {
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("the table of sink %s has the key %s, which its query no longer needs", sink, addedKey), remedyPinKey)
}
