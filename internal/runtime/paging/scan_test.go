package paging

import (
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

func TestLivePagesAreFoundWithoutScanningAllDeletedOnes(t *testing.T) {
	for name, firstLifetime := range map[string]int64{"in order": 1000, "an old page stays": 1 << 40} {
		t.Run(name, func(t *testing.T) {
			l := newLiveShard(t, Config{})
			l.addKeys(0, 500, 500, func(int64) int64 { return firstLifetime })
			l.addKeys(500, 20_000, 500, func(int64) int64 { return 1000 })
			key, h := headKey(0), l.head()
			collect := func(masks map[uint64]uint64) func(*storedPage) error {
				return func(p *storedPage) error {
					masks[p.number] += p.live
					return nil
				}
			}
			want, got := map[uint64]uint64{}, map[uint64]uint64{}
			_, err := scanPages(key, l.store.Scan(t.Context(), key, enc.PrefixEnd(key)), collect(want))
			l.check(err)

			lowest := h.next
			scan := func(from, to []byte) Rows {
				lowest = numberOf(from)
				return l.store.Scan(t.Context(), from, to)
			}
			l.check(scanLivePages(key, h, scan, collect(got)))
			if !maps.Equal(got, want) {
				t.Errorf("found the pages %v, want %v", got, want)
			}
			oldest := slices.Min(slices.Collect(maps.Keys(want)))
			if h.next-lowest > 3*(h.next-oldest) {
				t.Errorf("scanned the numbers from %d for pages from %d to %d", lowest, oldest, h.next)
			}

			delete(l.store.rows, string(numberedKey(key, oldest, pageSuffix)))
			if err := scanLivePages(key, h, scan, collect(got)); batch.CodeOf(err) != batch.CodeStoreDamaged {
				t.Errorf("with a missing page: %v", err)
			}
		})
	}
}
