//go:build realredis

package delivery_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestTwoSinksOfOneHashAreRefused(t *testing.T) {
	t.Parallel()
	hash := testenv.Unique("sales")
	addr := testenv.Redis(t).Addr
	sinkOf := func(shop string) string {
		return fmt.Sprintf(`CREATE TABLE %s WITH (connector = 'redis', url = 'redis://%s', hash = '%s')
			AS SELECT id, units FROM sales WHERE shop = '%[1]s';`, shop, addr, hash)
	}
	j := e2e.SalesJob(t, sinkOf("north"), sinkOf("south"))
	j.HaltsWith(batch.CodeConfiguration).Says("sink north also writes to the hash " + hash)
	j.Replace(sinkOf("south"), "")
	defer j.Start()()
	j.AwaitNext(3)
	j.Add(sinkOf("south"))
	j.Tells(j.ExitsWith(2, "reload"), "sink north also writes to the hash")
}
