package upkeep

import (
	"testing"
)

func TestCachesGrowAfterABacklog(t *testing.T) {
	var size CacheSize
	defer NewBlockCache(&size, 1<<20, 1<<40, 0).Unref()
	start := size.bytes.Load()
	for _, step := range []struct {
		store    int64
		caughtUp bool
		want     int64
	}{
		{start, false, start},
		{2 * start * storePerCache, false, 2 * start},
		{start, true, start * cachePerStore},
		{start, false, start * cachePerStore},
		{1 << 40, true, 1 << 40},
	} {
		size.grow(step.store, step.caughtUp)
		if got := size.Bytes().Load(); got != step.want {
			t.Errorf("after %+v, the caches have %d bytes", step, got)
		}
	}
}
