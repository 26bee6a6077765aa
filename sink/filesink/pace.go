package filesink

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/sink"
)

// Roll combines batches into shared files. Their rows wait in the store until a limit is reached or the run ends.
type Roll struct {
	// Size is the number of waiting bytes that triggers a roll, counted as uncompressed JSON lines over all
	// directories. 0 means DefaultRollSize.
	Size int64
	// Every is how long the oldest rows may wait, even if no more batches arrive. 0 means DefaultRollEvery.
	Every time.Duration
}

// The default limits of rolling.
const (
	DefaultRollSize  = sink.DefaultPaceBytes
	DefaultRollEvery = 10 * time.Minute
)

// checkPace validates CommitEvery and Roll.
func (c *Config) checkPace() error {
	switch {
	case c.Roll.Size < 0 || c.Roll.Every < 0:
		return fmt.Errorf("roll: size %d or every %s is negative", c.Roll.Size, c.Roll.Every)
	case c.CommitEvery == nil:
		return nil
	case c.Roll != Roll{}:
		return errors.New("commit_every and roll exclude each other")
	case *c.CommitEvery < 0:
		return fmt.Errorf("commit_every: %s is negative", *c.CommitEvery)
	}
	return nil
}

// Pace implements sink.Paced.
func (s *Sink) Pace() sink.Pace {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.cfg
	pace := sink.Pace{Layout: c.layout()}
	switch {
	case c.CommitEvery != nil:
		pace.Every = *c.CommitEvery
	case c.Roll != Roll{}:
		pace.Every = cmp.Or(c.Roll.Every, DefaultRollEvery)
		pace.Bytes = c.Roll.Size
	case s.pacedByDefault && (c.Format.Form == FormParquet || bucket.IsURL(c.Dir)):
		pace.Every = sink.DefaultPaceEvery
	}
	return pace
}

// layout returns sink.Pace.Layout. Stores have its digest, so later versions must return the same text.
func (c *Config) layout() string {
	var text strings.Builder
	text.WriteString(string(cmp.Or(c.Format.Form, FormJSON)))
	for _, column := range c.Format.Columns {
		fmt.Fprintf(&text, " %q:%d:%d:%d:%d", column.Name, column.Type, column.Elem, column.Precision, column.Scale)
	}
	return text.String()
}
