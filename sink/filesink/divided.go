package filesink

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/sink"
)

// Router implements sink.Divisible for a target with these settings. Rows have no key, so each slot writes files with
// those that it has computed.
func (c *Config) Router() (sink.Router, error) {
	refuse := func(cause, remedy string) (sink.Router, error) {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "file sink", errors.New(cause), remedy)
	}
	switch {
	case !bucket.IsURL(c.Dir):
		return refuse("a slot that moves to another machine would not find its progress in a directory", "write to a bucket")
	case c.Roll != (Roll{}):
		return refuse("slots cannot roll files", "remove roll")
	case c.CommitEvery != nil && *c.CommitEvery > 0:
		return refuse("slots write a file for each batch", "remove commit_every")
	}
	return func(*sink.Record) (uint64, bool) { return 0, false }, nil
}

// Router implements sink.Divisible. The target must be a bucket, without Roll or CommitEvery.
func (t Target[T]) Router() (sink.Router, error) {
	return (&Config{Dir: t.dir, CommitEvery: t.every, Roll: t.roll}).Router()
}
