package kafkasink

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// keyed returns a batch with one record that has a key.
func (e *electing) keyed(txid batch.Txid, topic string) *sink.Output {
	r := sink.Record{Topic: topic, Timestamp: sink.NoTimestamp, Key: []byte("k"), Value: []byte("v")}
	out := &sink.Output{Txid: txid, Epoch: e.epoch, Chain: 7, Time: time.Now(), Count: 1}
	out.Parts = []sink.Part{{Records: []sink.Record{r}}}
	return out
}

// failDescriptions answers requests for a topic's configuration with an error, until repair is called.
func (e *electing) failDescriptions(with *kerr.Error) (repair func()) {
	var repaired atomic.Bool
	e.cluster.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		e.cluster.KeepControl()
		if repaired.Load() {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		for _, asked := range req.(*kmsg.DescribeConfigsRequest).Resources {
			resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
				ResourceType: asked.ResourceType, ResourceName: asked.ResourceName, ErrorCode: with.Code,
			})
		}
		return resp, nil, true
	})
	return func() { repaired.Store(true) }
}

func TestKeysSpreadOnlyOnceTheTopicIsKnownNotToBeCompacted(t *testing.T) {
	for _, c := range []struct {
		policy  string
		failure *kerr.Error
		want    []int32 // the partitions for keys during the failure, and after it
		warning string
	}{
		{"compact", kerr.UnknownServerError, []int32{1, 1}, "keeps its keys"},
		{"delete", kerr.UnknownServerError, []int32{1, 2}, ""},
		{"delete", kerr.TopicAuthorizationFailed, []int32{1, 2}, "grant DescribeConfigs"},
		{"compact", kerr.TopicAuthorizationFailed, []int32{1, 1}, "keeps its keys"},
	} {
		var log strings.Builder
		e := newElecting(t)
		e.cfg.Routed = true
		e.cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
		s := e.claimed()
		admin := kadm.NewClient(s.client)
		_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("delete")}, "grows")
		e.must(err)
		settle := func() int32 {
			e.must(s.settleLayouts(t.Context(), e.keyed(1, "grows")))
			l, _ := s.watch.layoutOf("grows")
			return l.KeyPartitions
		}
		settle()
		_, err = admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: &c.policy}}, "grows")
		e.must(err)
		_, err = admin.UpdatePartitions(t.Context(), 2, "grows")
		e.must(err)
		e.must(s.watch.checkTopics(t.Context(), s.client))

		repair := e.failDescriptions(c.failure)
		got := []int32{settle()}
		repair()
		s.expireRules(time.Now().Add(2 * rulesLifetime))
		got = append(got, settle())
		warned := log.String()
		if !slices.Equal(got, c.want) || !strings.Contains(warned, c.warning) || c.warning == "" && warned != "" {
			t.Errorf("%s after %s: %v, want %v; the log has %q", c.policy, c.failure.Message, got, c.want, warned)
		}
	}
}
