// Package doctor defines the results of checking the servers that a pipeline uses: one Finding per fact, with a remedy.
//
// Sources and stores of the leader's record that support checks implement Checker. A check changes nothing, except for
// probe nodes that it removes afterwards. It stops when its context is done.
package doctor

import (
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

// Level is the severity of a finding.
type Level uint8

const (
	OK    Level = iota // no problem
	Warn               // works now, and may not later
	Error              // must be fixed
)

func (l Level) String() string {
	switch l {
	case OK:
		return "ok"
	case Warn:
		return "warn"
	case Error:
		return "error"
	}
	return "unknown"
}

// Finding is one fact about one server, topic, group or path.
type Finding struct {
	Level   Level
	Subject string     // what it is about: "kafka 127.0.0.1:9092", "kafka topic lines", "zookeeper 127.0.0.1:2181/trident"
	Code    batch.Code // empty for OK
	Text    string     // what the check found
	Remedy  string     // an imperative sentence; empty for OK
}

// Env is the input of a check.
type Env struct {
	Pipeline string
	Source   string // the source's ID, if a source is checked
	Sink     string // the sink's name, if a sink is checked
	Dir      string // base of relative paths; empty: the working directory
	Locked   bool   // the pipeline runs under a lock, so its offsets are committed in transactions
	Running  bool   // the pipeline is running, so positions may change
	Upsert   bool   // the sink mirrors an updating stream, so it also deletes
	Logger   hclog.Logger
	// Positions are the source's positions in the store, or nil if there is no store yet.
	Positions []batch.Position
}

// Checker is a component that can be checked. It returns its findings in a fixed order. Before ctx expires, it reports
// what it has found and what did not respond.
type Checker interface {
	Check(ctx context.Context, env Env) []Finding
}

// Of converts an error to a finding of level Error, with the error's cause and remedy.
func Of(subject string, err error) Finding {
	f := Finding{Level: Error, Subject: subject, Code: batch.CodeOf(err), Text: err.Error()}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		f.Remedy = e.Remedy
		if e.Err != nil {
			f.Text = e.Err.Error()
		}
	}
	if f.Remedy == "" {
		f.Remedy = "investigate the cause and try again"
	}
	return f
}

// Then returns a check with the findings of first, which may be nil, and then those of next.
func Then(first func(context.Context, Env) []Finding, next Checker) func(context.Context, Env) []Finding {
	if first == nil {
		return next.Check
	}
	return func(ctx context.Context, env Env) []Finding { return append(first(ctx, env), next.Check(ctx, env)...) }
}
