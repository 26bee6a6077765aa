package storesink_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/storesink"
)

// ListStore is a storesink.Store in memory. A real store uses a durable transaction in place of the mutex.
type ListStore struct {
	mu       sync.Mutex
	progress map[string]string
	values   []string
}

func (s *ListStore) Progress(_ context.Context, name string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress[name], nil
}

// Write stores both the values and the progress, or neither.
func (s *ListStore) Write(_ context.Context, b storesink.Batch[string]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.progress[b.Name] != b.Previous {
		return errors.New("another write has changed the progress")
	}
	var added []string
	for value, err := range b.Values {
		if err != nil {
			return err
		}
		added = append(added, value)
	}
	s.values = append(s.values, added...)
	s.progress[b.Name] = b.Progress
	return nil
}

// This pipeline writes each line of a file to a store, exactly once.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(dir+"/names.txt", []byte("ann\nbob\n"), 0o600); err != nil {
		panic(err)
	}

	store := &ListStore{progress: map[string]string{}}
	p := engine.New("guests")
	names := engine.From(p, "names", file.Paths(dir+"/names.txt"), codec.String())
	engine.To(names, "list", storesink.New("guest list", store))

	if err := engine.Run(context.Background(), p, engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		panic(err)
	}
	fmt.Println(store.values)
	// Output:
	// [ann bob]
}
