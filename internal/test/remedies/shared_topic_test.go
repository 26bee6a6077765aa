package remedies

import (
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
)

func TestDeleteIfInASharedTopicWarns(t *testing.T) {
	t.Parallel()
	p := projectInGo(t)
	cluster := kafka.New(embeddedBroker(t))
	in := engine.From(p.rewrite(), "events", cluster.Topics("t"), codec.String())
	target := kafka.JSON(cluster, "latest", func(s string) string { return s })
	engine.To(in, "writes", target)
	engine.To(in, "deletes", target.DeleteIf(func(s string) bool { return s == "" }))
	p.run().succeeds().says("tombstones can delete rows").says("sink=deletes other=writes")
}
