package doctor

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Duration formats a duration in its two largest units.
func Duration(d time.Duration) string {
	units := []struct {
		name string
		size time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}}
	for i, u := range units {
		if d < u.size && i < len(units)-1 {
			continue
		}
		text := fmt.Sprintf("%d%s", d/u.size, u.name)
		if i+1 < len(units) {
			if rest := d % u.size / units[i+1].size; rest > 0 {
				text += fmt.Sprintf(" %d%s", rest, units[i+1].name)
			}
		}
		return text
	}
	return d.String()
}

// Bytes formats a number of bytes in its largest unit.
func Bytes(n int64) string { return phrase.Bytes(n) }
