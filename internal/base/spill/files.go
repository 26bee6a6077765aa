package spill

import (
	"io"
	"sync"
)

// File is a temporary file. Writes append, and are never concurrent. Close removes the file.
type File interface {
	io.WriteCloser
	io.ReaderAt
}

const (
	// MaxFiles limits the files of a space. The system lets only one thread at a time write to a file. So a space begins a
	// further file when all that it has are busy, up to one for each task that can run.
	MaxFiles = 8
	// An offset in a space is the index of the file, followed by this many bits for the position in it.
	positionBits = 56
	positionMask = 1<<positionBits - 1
)

// file is one of the files of a space.
type file struct {
	writing sync.Mutex // held while the file is created, extended, freed or closed
	File               // nil until the first write
	size    int64
	// partlyFree has the number of free bytes in each page that also has bytes in use.
	partlyFree map[int64]int64
}

// lockFile locks the first file that is not busy, or else waits for one. It returns its index.
func (s *Space) lockFile() int {
	usable := min(s.pool.procs, MaxFiles)
	for i := range usable {
		if s.files[i].writing.TryLock() {
			return i
		}
	}
	i := int(s.size.Load() % int64(usable)) // spreads the waiting writers
	s.files[i].writing.Lock()
	return i
}

// write appends b to a file, and returns its offset.
func (s *Space) write(b []byte) (offset int64) {
	index := s.lockFile()
	f := &s.files[index]
	defer f.writing.Unlock()
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	err := s.Err()
	if closed {
		err = errClosed
	}
	if err == nil && f.File == nil {
		f.File, err = s.pool.create()
	}
	if err == nil {
		offset = int64(index)<<positionBits | f.size
		f.size += int64(len(b))
		s.size.Add(int64(len(b)))
		s.spilled.Add(int64(len(b)))
		_, err = f.Write(b)
	}
	if err != nil {
		_ = s.fail(err)
	}
	return offset
}

// readAt fills b from a part of a file that has been written.
func (s *Space) readAt(b []byte, offset int64) error {
	if err := s.Err(); err != nil {
		return err
	}
	f := &s.files[offset>>positionBits]
	position := offset & positionMask
	if n, err := f.ReadAt(b, position); n < len(b) {
		return s.fail(err)
	}
	return nil
}

// closeFiles removes the files of a closed space.
func (s *Space) closeFiles() {
	for i := range s.files {
		f := &s.files[i]
		f.writing.Lock()
		if f.size > 0 {
			_ = s.fail(errClosed)
			_ = f.Close() // its content is no longer needed
			s.size.Add(-f.size)
			f.size = 0
		}
		f.writing.Unlock()
	}
}
