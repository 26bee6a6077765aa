package watermark

import "github.com/tridentd/tridentd/batch"

// hold lowers the watermarks that raise has lifted above their limits, but not below those of the previous batch. A held
// source does not count as silent, because it would then follow other sources past its limit.
func (t *Times) hold(limits []batch.HeldWatermark, previous *Times, silent []bool) {
	t.Held = t.ofTimedSources(limits)
	for _, limit := range t.Held {
		i := t.timed[limit.Source]
		t.Marks[i] = max(previous.Marks[i], min(t.Marks[i], limit.Time))
		silent[i] = false
	}
}

// ofTimedSources leaves out the limits of sources that an edit has removed, or that have lost their event time.
func (t *Times) ofTimedSources(limits []batch.HeldWatermark) (kept []batch.HeldWatermark) {
	for _, limit := range limits {
		if _, isTimed := t.timed[limit.Source]; isTimed {
			kept = append(kept, limit)
		}
	}
	return kept
}
