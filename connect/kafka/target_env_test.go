package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func TestATargetNeedsBrokersOnlyToConnect(t *testing.T) {
	t.Setenv("KAFKA_BROKERS", "")
	cluster := kafka.FromEnv()
	target := kafka.JSON(cluster, "copies", strings.ToUpper)

	p := engine.New("copy")
	engine.To(engine.From(p, "lines", cluster.Topics("lines"), codec.String()), "copies", target)
	got := enginetest.Run(t, p, enginetest.Input{"lines": {"a"}}).Output("copies", 1)
	if len(got) != 1 || string(got[0].Key) != "A" || string(got[0].Value) != `"a"` {
		t.Errorf("the output is %+v", got)
	}
	if _, err := target.DeleteEncoder(); err != nil {
		t.Errorf("DeleteEncoder: %v", err)
	}

	_, openErr := target.Open("copy", "copies", emitter.Env{})
	_, transactionsErr := target.Transactions("copy", "copies")
	for method, result := range map[string]any{
		"Open":         openErr,
		"Transactions": transactionsErr,
		"Check":        target.Check(t.Context(), doctor.Env{}),
		"ReadLetters":  target.ReadLetters(t.Context(), emitter.Env{}, "copy", nil),
	} {
		if !strings.Contains(fmt.Sprint(result), "KAFKA_BROKERS") {
			t.Errorf("%s: %v, want an error that names KAFKA_BROKERS", method, result)
		}
	}
}
