package icebergsink

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/icebergsink/internal/lake"
)

// abilities are those of every sink, and keyedAbilities those of a sink with a key.
type (
	abilities      struct{ *Sink }
	keyedAbilities struct{ abilities }
)

var (
	_ sinkport.Spiller    = abilities{}
	_ sinkport.Expecter   = abilities{}
	_ sinkport.Maintainer = abilities{}
	_ sinkport.Typed      = abilities{}
	_ sinkport.Replacer   = keyedAbilities{}
)

func (s *Sink) abilities() any {
	if s.upserts() {
		return keyedAbilities{abilities{s}}
	}
	return abilities{s}
}

// SpillTo implements sinkport.Spiller.
func (s abilities) SpillTo(create func() (spill.File, error)) { s.table.NewTempFile = create }

// ExpectDestination implements sinkport.Expecter.
func (s abilities) ExpectDestination() { s.expectsTable = true }

// TakeOverMaintenance implements sinkport.Maintainer.
func (s abilities) TakeOverMaintenance() func(context.Context) bool {
	s.isMaintainedByEngine = true
	return s.loadAndMaintain
}

// tempFile is a file in the system's temporary directory, for a sink that runs without an engine.
type tempFile struct{ *os.File }

func newTempFile() (spill.File, error) {
	f, err := scratch.CreateFile("", "tridentd-iceberg-")
	if err != nil {
		return nil, err
	}
	if os.Remove(f.Name()) == nil { // where the system allows that, a killed process leaves nothing behind
		return f, nil
	}
	return tempFile{f}, nil
}

func (f tempFile) Close() error { return errors.Join(f.File.Close(), os.Remove(f.Name())) }

// CheckTypes implements sinkport.Typed.
func (s abilities) CheckTypes(ctx context.Context, _ []sinkport.Column) error {
	if exists, err := s.load(ctx); !exists {
		return err
	}
	_, err := s.bind()
	return err
}

// Replace implements sinkport.Replacer.
func (s keyedAbilities) Replace(ctx context.Context, r sinkport.Refill) error {
	binding, err := s.beginWrite(ctx)
	if err != nil {
		return err
	}
	c := s.newCommit(r.Progress.Txid, r.Progress.Chain)
	if err := c.Replace(binding, r.Rows, keptBy(r)); err != nil {
		c.Close(ctx)
		return err
	}
	return s.publish(ctx, c)
}

// ExtraKeys implements sinkport.Replacer.
func (s keyedAbilities) ExtraKeys(ctx context.Context, r sinkport.Refill, found func(key string)) error {
	if exists, err := s.load(ctx); !exists {
		return err
	}
	binding, err := s.table.Bind(false)
	if err != nil {
		return err
	}
	c := s.table.NewChange(s.memory)
	defer c.Close(ctx)
	return c.ExtraKeys(ctx, binding, r.Rows, keptBy(r), found)
}

func keptBy(r sinkport.Refill) lake.Kept {
	if r.Keep == sink.NoTimestamp {
		return lake.Kept{}
	}
	return lake.Kept{Column: r.Bound, Before: time.Unix(0, r.Keep)}
}
