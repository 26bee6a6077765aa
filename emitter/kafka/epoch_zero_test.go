package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

func TestAnEpochThatEndsAtZeroIsComparedWithTheLog(t *testing.T) {
	c := fakeCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "t"))
	for leader := range int32(2) { // epoch 1 writes the offsets 0 to 4, and epoch 2 those up to 9
		if err := c.fake.MoveTopicPartition("t", 0, leader); err != nil {
			t.Fatal(err)
		}
		c.produce("t", 0, numbered("v", 5)...)
	}
	c.fake.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{
			{Topic: "t", Partitions: make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, 1)},
		}
		return resp, nil, true
	})
	p := part("t", 0)
	intact := batch.Position{Partition: p, Next: 5, LeaderEpoch: 1}
	values, _ := open(t, c.config("t"), intact).read(p, 5, 5)
	equalValues(t, "after an intact position", values, numbered("v", 5))
	if s := surveyOf(t, c.config("t"), emitter.SurveyQuery{Saved: []batch.Position{intact}})[0]; s.Invalid != nil || s.Err != nil {
		t.Errorf("the survey reports %v, %v", s.Invalid, s.Err)
	}

	for advice, lost := range map[string]batch.Position{
		"--to 0 ":  {Partition: p, Next: 3, LeaderEpoch: 0}, // the answer is true
		"--to 6 ":  {Partition: p, Next: 7, LeaderEpoch: 1},
		"--to 10 ": {Partition: p, Next: 12, LeaderEpoch: 2},
	} {
		_, err := tryOpen(t, c.config("t"), lost)
		permanent(t, err, batch.CodeLogTruncated, p, advice)
	}
}
