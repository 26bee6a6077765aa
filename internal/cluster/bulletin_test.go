package cluster

import (
	"encoding/json"
	"testing"
)

func TestViewsOfMastersInAnyOrder(t *testing.T) {
	w := &Worker{bulletin: bulletin{doubted: make(chan struct{}, 1)}}
	for i, step := range []struct {
		view   masterView
		master string
		asks   bool
	}{
		{view: masterView{Master: "a", Term: 1, Seq: 2}, master: "a"},
		{view: masterView{Master: "overtaken", Term: 1, Seq: 1}, master: "a"},
		{view: masterView{Master: "b", Term: 3, Seq: 1}, master: "b"},
		{view: masterView{Term: 1}, master: "b"},                      // the end of the earlier term
		{view: masterView{Master: "c", Term: 5, Seq: 9}, master: "c"}, // a fenced master that has been frozen
		{view: masterView{Term: 5}, asks: true},
		{view: masterView{Master: "c", Term: 5, Seq: 10}},
		{view: masterView{Master: "b", Term: 3, Seq: 2}, master: "b"},
	} {
		body, err := json.Marshal(step.view)
		if err != nil {
			t.Fatal(err)
		}
		w.hear(body)
		v, _ := w.bulletin.view()
		asks := len(w.bulletin.doubted) > 0
		if v.Master != step.master || asks != step.asks {
			t.Errorf("step %d: the master is %q; asking again: %t", i, v.Master, asks)
		}
		if asks {
			<-w.bulletin.doubted
		}
	}
}
