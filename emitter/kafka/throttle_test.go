package kafka

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// staysBehindWhileThrottled expects that a fetch of topic's second record is throttled until lift is called. The
// source has read the first record.
func staysBehindWhileThrottled(t *testing.T, s *source, topic string, lift func()) {
	p := part(topic, 0)
	s.eventually("throttling with the real end", func() bool {
		st := s.status(p)
		return st.Throttled != nil && st.End == 2
	})
	for _, st := range s.Status() {
		if st.AtEnd || st.Err != nil || st.Throttled == nil || !strings.Contains(st.Throttled.Error(), s.cfg.ClientID) {
			t.Errorf("the status is %+v", st)
		}
	}
	lift()
	s.read(p, 1, 1)
	s.eventually("end of the throttling", func() bool {
		all := s.Status()
		return all[0].AtEnd && all[0].Throttled == nil && all[1].AtEnd && all[1].Throttled == nil
	})
}

func TestAThrottledPartitionIsNotAtItsEnd(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(2, "t"))
	var isOverQuota atomic.Bool
	c.fake.ControlKey(kmsg.Fetch.Int16(), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		if !isOverQuota.Load() {
			return nil, nil, false
		}
		resp := kreq.ResponseKind().(*kmsg.FetchResponse)
		resp.ThrottleMillis = 20
		resp.SessionID = kreq.(*kmsg.FetchRequest).SessionID
		return resp, nil, true
	})
	c.produce("t", 0, "first")
	s := open(t, c.config("t"))
	s.read(part("t", 0), 0, 1)
	isOverQuota.Store(true)
	s.eventually("throttling", func() bool { return s.status(part("t", 0)).Throttled != nil })
	c.produce("t", 0, "second")
	staysBehindWhileThrottled(t, s, "t", func() { isOverQuota.Store(false) })
}
