package vecop

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestEqualNumbersHaveOneKey(t *testing.T) {
	var c vec.Column
	c.Reset(types.Any.Type, 0)
	c.AppendAny(value.IntOf(2))
	c.AppendAny(value.FloatOf(2))
	for _, as := range []types.Type{types.Any, types.Int, types.Float, types.Decimal} {
		if !bytes.Equal(appendKeyAs(nil, &c, 0, as.Type), appendKeyAs(nil, &c, 1, as.Type)) {
			t.Errorf("as %s, 2 and 2.0 have different keys", as)
		}
	}
}
