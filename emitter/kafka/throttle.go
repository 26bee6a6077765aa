package kafka

import (
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// errThrottled stands for the empty response with which a broker refuses a fetch while the client is over its quota.
// Within a fetch session, that response would otherwise mean that no partition has changed.
var errThrottled = errors.New("the client is over its quota")

const (
	// listEvery is how often the ends of throttled partitions are requested.
	listEvery = time.Second
	// warnEvery is the least time between two warnings about one broker's throttling.
	warnEvery = time.Minute
)

// throttling is the condition of a partition whose last fetch a broker has refused. The zero value is not throttled.
type throttling struct {
	cause error
	end   int64 // the end that the leader has listed since, or -1
}

// awaitQuota marks partitions as throttled, and waits for the time that the broker has asked for. A fetch quota does
// not apply to requests for offsets, so it keeps their ends up to date.
func (f *fetcher) awaitQuota(wants []want, wait time.Duration) {
	e := f.e
	cause := fmt.Errorf("throttled by broker %d, because the quota of client id %q or of its user is used up; "+
		"raise that quota, or set a client_id that has its own", f.broker, e.cfg.ClientID)
	if now := e.now(); now.Sub(f.warnedAt) >= warnEvery {
		f.warnedAt = now
		e.log.Warn("the source is "+cause.Error(), "wait", wait)
	}
	var ids []batch.Partition
	for _, w := range wants {
		ids = append(ids, w.p.id)
		w.p.mu.Lock()
		if w.p.throttled.cause == nil {
			w.p.throttled = throttling{cause: cause, end: -1}
		}
		w.p.mu.Unlock()
	}
	until := e.now().Add(wait)
	for {
		ends := map[batch.Partition]int64{}
		_, _ = e.endsOnce(e.ctx, e.cfg.Isolation, ids, ends) // the end of a partition that fails is unknown
		for _, w := range wants {
			end, isListed := ends[w.p.id]
			if !isListed {
				end = -1
			}
			w.p.mu.Lock()
			w.p.throttled = throttling{cause: cause, end: end}
			w.p.mu.Unlock()
		}
		e.signal()
		left := until.Sub(e.now())
		if delay.Sleep(e.ctx, min(left, listEvery)) != nil || left <= listEvery {
			return
		}
	}
}
