package file

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// sharedMemory applies one memory limit to all open files of a source. A Container alone would apply it to each file.
// Files are read concurrently as long as their readers fit within the limit together. A reader that does not fit closes
// all the others, which later reread their files up to their positions. From then on the workers read one file at a
// time.
type sharedMemory struct {
	gate    sync.RWMutex // read-locked while a reader works, and locked by one that closes the others
	used    atomic.Int64
	crowded atomic.Bool // the readers have exceeded the limit together

	mu      sync.Mutex // guards readers; a leaf
	readers map[*containerReader]bool
}

func (m *sharedMemory) add(c *containerReader) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.readers == nil {
		m.readers = map[*containerReader]bool{}
	}
	m.readers[c] = true
}

func (m *sharedMemory) remove(c *containerReader) {
	m.gate.RLock()
	defer m.gate.RUnlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	c.release()
	delete(m.readers, c)
}

// run calls work, which uses the reader c. If work fails because other readers hold too much memory, run releases all
// readers and calls work again.
func (m *sharedMemory) run(c *containerReader, work func()) {
	func() {
		m.gate.RLock()
		defer m.gate.RUnlock()
		work()
	}()
	if !c.file.denied {
		return
	}
	m.crowded.Store(true)
	m.gate.Lock()
	defer m.gate.Unlock()
	m.mu.Lock()
	for r := range m.readers { // order: the readers are independent
		r.release()
	}
	m.mu.Unlock()
	c.file.denied, c.err = false, nil
	work()
}

// meteredFile is what a Container reads. Package container reports its memory to the method Reserve.
type meteredFile struct {
	io.ReaderAt
	memory *sharedMemory
	used   int64
	denied bool // Reserve has failed

	isObject bool
	declared []string // emitter.Content.Declared
}

// Remote reports whether the file is in a bucket, where each read is a request. The reader then needs only the declared
// columns, or all columns if declared is nil.
func (f *meteredFile) Remote() (declared []string, isRemote bool) { return f.declared, f.isObject }

var errCrowded = errors.New("the other files of the source hold too much memory")

// Reserve counts memory that the file's reader is about to allocate. It fails if the source would exceed the limit
// because of other files.
func (f *meteredFile) Reserve(bytes, limit int64) error {
	f.used += bytes
	if total := f.memory.used.Add(bytes); total > limit && total > f.used {
		f.denied = true
		return errCrowded
	}
	return nil
}
