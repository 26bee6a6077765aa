package reconcile

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// Start is the file of a process whose term begins with the stored version. It stays wanted until it runs, until it fails
// permanently, or until another file has been reloaded. Its functions must not block.
type Start struct {
	File     *plan.Plan
	Progress func(text string)
	// Retrying is called after a transient failure.
	Retrying func(error)
	// Done is called when File is no longer wanted. After a reload of another file, both arguments are zero.
	Done func(Result, error)
}

// edit is a reload. It stays wanted until an attempt ends without being overtaken, or until its caller gives up.
type edit struct {
	ctx      context.Context
	file     *plan.Plan
	progress func(text string)

	done   chan struct{} // closed when result and err are set
	result Result
	err    error
}

// Reload makes file the wanted version of the pipeline's file, and waits until it runs. After an error, the previous file
// is wanted again. Concurrent calls take turns. over is closed when Serve will not be called any more.
func (c *Controller) Reload(ctx context.Context, file *plan.Plan, progress func(string), over <-chan struct{}) (Result, error) {
	e := &edit{ctx: ctx, file: file, progress: progress, done: make(chan struct{})}
	select {
	case c.edits.requests <- e:
		<-e.done
		return e.result, e.err
	case <-ctx.Done():
		return Result{}, context.Cause(ctx)
	case <-over:
		return Result{}, ErrStopped
	}
}

// editor is the part of the wanted version that comes from the file.
type editor struct {
	imports  *importer
	requests chan *edit

	// The loop owns these fields.
	start    *Start
	reload   *edit
	serial   int        // counts the reloads
	applying *plan.Plan // the file of the running attempt, or nil
}

// next returns the channel of reloads, or nil while one is wanted.
func (e *editor) next() <-chan *edit {
	if e.reload != nil {
		return nil
	}
	return e.requests
}

func (e *editor) take(request *edit) {
	e.reload = request
	e.serial++
}

// answer ends the reload, if there is one.
func (e *editor) answer(result Result, err error) {
	if e.reload == nil {
		return
	}
	e.reload.result = result
	e.reload.err = err
	close(e.reload.done)
	e.reload = nil
}

var startID = lifecycle.ChangeID{Kind: lifecycle.Edit}

func (e *editor) changes(running Running) []lifecycle.Change {
	if r := e.reload; r != nil && r.ctx.Err() != nil {
		if e.applying == r.file {
			return nil
		}
		e.answer(Result{}, context.Cause(r.ctx))
	}
	switch {
	case e.reload != nil && !e.repeatsStart():
		id := lifecycle.ChangeID{Kind: lifecycle.Edit, Version: strconv.Itoa(e.serial)}
		return []lifecycle.Change{{ChangeID: id, Priority: lifecycle.Requested}}
	case e.start != nil:
		waits := running.Opening || e.imports.awaitsReading(running.Plan)
		return []lifecycle.Change{{ChangeID: startID, Priority: lifecycle.Ordinary, Waits: waits}}
	}
	return nil
}

// repeatsStart reports whether the reload needs the fill that is running for the start.
func (e *editor) repeatsStart() bool {
	file := e.reload.file
	return e.start != nil && e.applying == e.start.File && file.Following.Views == nil && file.Sum() == e.applying.Sum()
}

func (e *editor) attempt(host Host, running Running, changes []lifecycle.Change) work {
	var step Step
	isStart := changes[0].ChangeID == startID
	if isStart {
		step = Step{Plan: e.start.File, Progress: e.start.Progress}
	} else {
		step = Step{Plan: e.reload.file, Progress: e.reload.progress}
	}
	e.applying = step.Plan
	pending := e.imports.difference.views
	var result Result
	run := func(ctx context.Context) (err error) {
		step.Progress("comparing the file with the running version")
		if step.Plan, err = compileEdit(ctx, host, running.Plan, step.Plan, pending); err != nil {
			return err
		}
		if err := checkNothingLost(running.Plan, step.Plan); err != nil && !isStart {
			return err
		}
		if result, err = host.Apply(ctx, step); err != nil {
			return err
		}
		for _, text := range NewRefusals(running.Plan, step.Plan) {
			result.Changes = append(result.Changes, "warning: "+text)
		}
		e.imports.views.due.send()
		return nil
	}
	return work{run: run, end: func(err error, _ time.Duration) { e.end(isStart, result, err) }}
}

func (e *editor) end(isStart bool, result Result, err error) {
	e.applying = nil
	switch {
	case errors.Is(err, errOvertaken):
	case !isStart:
		if err == nil && e.start != nil {
			e.start.Done(Result{}, nil)
			e.start = nil
		}
		e.answer(result, err)
	case err != nil && isTransient(err):
		e.start.Retrying(err)
	default:
		e.start.Done(result, err)
		e.start = nil
	}
}

// compileEdit compiles a file for the store of the running version. If it follows views, it gets the definitions that
// the database has now, except for the pending views, which have attempts of their own.
func compileEdit(ctx context.Context, host Host, running, file *plan.Plan, pending []string) (*plan.Plan, error) {
	if file.Following.Views == nil || running.Import() == nil {
		return host.WithStoredTypes(ctx, file)
	}
	found, unread := migrate.ReadImport(ctx, file)
	if unread == nil {
		unread = running.CheckServer(found)
	}
	if unread != nil { // an edit that needs nothing new of the database does not wait for it
		p, err := host.WithStoredTypes(ctx, file)
		if err != nil || checkNothingLost(running, p) != nil {
			return nil, unread
		}
		return p, nil
	}
	wanted := differenceOf(running, found).without(pending)
	p, err := migrate.CompileEdit(running, file, wanted)
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "reload", err, "correct the file")
	}
	return p, nil
}

// checkNothingLost refuses an edit that disables a working view or sink of the file, as a misspelled name would.
func checkNothingLost(was, is *plan.Plan) error {
	if is.Import() == nil {
		return nil
	}
	for _, r := range is.Outline.Relations {
		if old := was.Outline.Relation(r.Name); r.Refused && !r.Imported && old != nil && !old.Refused {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload",
				fmt.Errorf("with this file, %s %s", r.Name, r.Unreadable), "correct its statement, or remove it from the file")
		}
	}
	return nil
}
