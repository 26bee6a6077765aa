package filesink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// objects is a place under a prefix of a bucket. Objects are written atomically, but cannot be renamed, so publish
// copies each within the bucket and deletes the original.
type objects struct {
	bucket bucket.Copier
	prefix string // empty, or ends with a slash
	// refuses is set once create has verified that the bucket refuses to overwrite an existing object.
	refuses bool
}

func newObjects(b bucket.Copier, prefix string) *objects {
	if prefix != "" {
		prefix += "/"
	}
	return &objects{bucket: b, prefix: prefix}
}

// atOnce is how many objects of a batch are copied or removed at the same time.
const atOnce = 8

func (o *objects) String() string {
	return "bucket " + strings.TrimSuffix(o.bucket.String()+"/"+o.prefix, "/")
}

func (o *objects) ready(context.Context, string) error { return nil }

func (o *objects) names(ctx context.Context, folder string) ([]string, error) {
	prefix := strings.TrimPrefix(path.Join(o.prefix, folder)+"/", "/")
	found, err := o.bucket.Objects(ctx, prefix)
	var all []string
	for _, f := range found {
		if name := strings.TrimPrefix(f.Key, prefix); !strings.Contains(name, "/") {
			all = append(all, name)
		}
	}
	return all, err
}

func (o *objects) open(ctx context.Context, name string) (io.ReadCloser, error) {
	return o.bucket.Open(ctx, o.prefix+name)
}

func (o *objects) has(ctx context.Context, name string) (bool, error) {
	found, err := o.bucket.Objects(ctx, o.prefix+name)
	return len(found) > 0 && found[0].Key == o.prefix+name, err
}

func (o *objects) create(ctx context.Context, name, _ string, b []byte) error {
	key := o.prefix + name
	if err := o.bucket.Create(ctx, key, bytes.NewReader(b)); err != nil || o.refuses {
		return err
	}
	// Fencing depends on conditional writes. Test them once, by creating the same object again, which must fail.
	switch err := o.bucket.Create(ctx, key, bytes.NewReader(b)); {
	case errors.Is(err, fs.ErrExist):
		o.refuses = true
		return nil
	case err != nil:
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "file sink",
		fmt.Errorf("%s ignores conditional writes and overwrites objects, so it cannot fence a second process that runs the pipeline", o),
		"use an object store that supports conditional writes (If-None-Match: *), or upgrade it")
}

func (o *objects) write(ctx context.Context, name string, content func(io.Writer) error) error {
	err := o.upload(ctx, name, content)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	// An earlier attempt has left the object, perhaps because its response was lost.
	if err := o.remove(ctx, name); err != nil {
		return err
	}
	return o.upload(ctx, name, content)
}

func (o *objects) upload(ctx context.Context, name string, content func(io.Writer) error) error {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(content(w))
	}()
	err := o.bucket.Create(ctx, o.prefix+name, r)
	r.CloseWithError(errors.New("the upload has ended"))
	<-done
	return err
}

func (o *objects) publish(ctx context.Context, moves []move) ([]move, error) {
	missing := make([]bool, len(moves))
	err := each(ctx, len(moves), func(ctx context.Context, i int) error {
		m := moves[i]
		err := o.bucket.Copy(ctx, o.prefix+m.to, o.prefix+m.from)
		missing[i] = errors.Is(err, fs.ErrNotExist)
		if missing[i] {
			return nil
		}
		if err != nil {
			return err
		}
		return o.remove(ctx, m.from)
	})
	var gone []move
	for i, m := range moves {
		if missing[i] {
			gone = append(gone, m)
		}
	}
	return gone, err
}

// each calls f for 0 to n-1, several at once.
func each(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	for i := range n {
		all.Go(func() error { return f(ctx, i) })
	}
	return all.Wait()
}

func (o *objects) remove(ctx context.Context, name string) error {
	return o.bucket.Delete(ctx, o.prefix+name)
}

func (o *objects) close() error { return o.bucket.Close() }
