package filesink

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// DeadLetters returns a target for engine.DeadLetters that writes JSON lines to files in a directory. Pipelines may
// share the directory.
func DeadLetters(dir string) Target[*deadletter.Letter] {
	return Target[*deadletter.Letter]{
		destination: ownoutput.InSharedDir(dir), dir: dir, shared: true, form: "dead letters",
		encode: func(dst []byte, l *deadletter.Letter) ([]byte, error) { return l.AppendJSON(dst), nil },
	}
}

// ReadLetters reads a pipeline's dead letters from the target's directory.
func (t Target[T]) ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error {
	return ReadLetters(ctx, within(env.Dir, t.dir), pipeline, yield)
}

// sharedName returns the prefix of a sink's file names in a directory that pipelines share.
func sharedName(pipeline, sink string) string { return pipeline + "." + sink }

// ReadLetters reads a pipeline's dead letters from a directory or bucket, batch by batch. A missing directory has none.
func ReadLetters(ctx context.Context, dir, pipeline string, yield func(*deadletter.Letter) error) (err error) {
	failed := func(err error) error {
		if _, ok := errors.AsType[*batch.Error](err); ok {
			return err
		}
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "reading dead letters", err, "give this user read access to the directory")
	}
	p, err := placeOf(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	names, err := p.names(ctx, "")
	if err != nil {
		return failed(err)
	}
	for _, name := range names { // in batch order, because txids have leading zeros
		if !strings.HasPrefix(name, sharedName(pipeline, deadletter.Sink)+"-") || path.Ext(name) != ".jsonl" {
			continue
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		f, err := p.open(ctx, name)
		if err != nil {
			return failed(err)
		}
		if err := errors.Join(readLetters(f, p.String()+", "+name, yield), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func readLetters(f io.Reader, name string, yield func(*deadletter.Letter) error) error {
	r := bufio.NewReader(f)
	for n := 1; ; n++ {
		line, err := r.ReadBytes('\n')
		if len(line) == 0 && errors.Is(err, io.EOF) {
			return nil // the previous line was the last
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return batch.NewError(batch.Transient, batch.CodeUnavailable, "reading dead letters", err, "")
		}
		l, err := deadletter.ParseJSON(line)
		if err != nil {
			return batch.NewError(batch.Permanent, batch.CodeFileDamaged, "reading dead letters", fmt.Errorf("%s, line %d: %w", name, n, err), "move the file away, or restore it")
		}
		if err := yield(l); err != nil {
			return err
		}
	}
}
