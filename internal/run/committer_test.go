package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// The executor is nil, so the test also fails if the batch reaches it, and with it the mirrors, before the assertion.
func TestAMirrorNeverLeadsTheStore(t *testing.T) {
	t.Parallel()
	defer func() {
		const want = "mirrors would get txid 8, but the store has committed only 7"
		if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
			t.Errorf("panic %q, want %q", got, want)
		}
	}()
	newCommitter(nil, nil, nil, 7).Success(&batch.Batch{Txid: 8})
}
