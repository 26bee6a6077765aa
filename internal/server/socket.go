package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/scratch"
)

const (
	// SocketName is the socket's file in the pipeline's data directory.
	SocketName = "tridentd.sock"
	// socketPathName is the file that holds the socket's path if the data directory's path is too long for a socket.
	socketPathName = SocketName + ".path"

	// maxSocketPath is the longest socket path that all supported systems accept. Linux allows 107 bytes, macOS and the
	// BSDs 103.
	maxSocketPath = 103

	dialTimeout = 5 * time.Second
)

// socket is a listening Unix socket of a data directory.
//
// A process may serve its socket until it exits, after it has released the directory. So the next holder of the
// directory may replace the socket, and each process removes only its own.
type socket struct {
	listener *net.UnixListener
	dir      string
	path     string      // in dir or, if that is too long, in a temporary directory
	file     fs.FileInfo // of path; the open listener keeps the inode from being reused
}

// listenSocket creates the socket of a data directory. Unless replace is set, it fails if another process answers there.
func listenSocket(dir string, replace bool) (*socket, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, socketError(err)
	}
	defer lockSocket(dir)()
	if err := removeOldSocket(dir, replace); err != nil {
		return nil, err
	}
	s := &socket{dir: dir, path: filepath.Join(dir, SocketName)}
	if err := s.listen(); err != nil {
		return nil, errors.Join(socketError(err), removeSocket(dir, s.path))
	}
	return s, nil
}

// lockSocket keeps other processes from creating or removing the socket of dir until unlock is called. It returns
// without the lock if directories cannot be locked, or if the holder does not release it within dialTimeout.
func lockSocket(dir string) (unlock func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}
	}
	for deadline := time.Now().Add(dialTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if !errors.Is(platform.TryLock(f), platform.ErrLocked) {
			break
		}
	}
	return func() { f.Close() } //nolint:errcheck // nothing was written
}

// removeOldSocket removes the socket that another process has created in dir, if there is one.
func removeOldSocket(dir string, replace bool) error {
	path, err := socketPath(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return socketError(err)
	}
	conn, err := dialSocket(context.Background(), path)
	if err == nil {
		conn.Close() //nolint:errcheck // nothing was sent
	}
	switch {
	case isGone(err):
		err = removeSocket(dir, path)
	case replace: // its temporary files stay, because dir may be a copy of the directory that it serves
		err = removeFiles(filesIn(dir))
	case err == nil:
		return batch.NewError(batch.Permanent, batch.CodeStoreInUse, "open socket",
			fmt.Errorf("another process answers on %s", path), "stop it, or give another directory with --data")
	}
	if err != nil {
		return socketError(err)
	}
	return nil
}

func (s *socket) listen() (err error) {
	if len(s.path) > maxSocketPath {
		short, err := os.MkdirTemp(scratch.TempDir(), "tridentd-")
		if err != nil {
			return err
		}
		s.path = filepath.Join(short, SocketName)
		if len(s.path) > maxSocketPath {
			return fmt.Errorf("both %s and the temporary directory %s have names too long for a socket", s.dir, short)
		}
		if err := os.WriteFile(filepath.Join(s.dir, socketPathName), []byte(s.path+"\n"), 0o600); err != nil {
			return err
		}
	}
	if s.listener, err = net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: s.path}); err != nil {
		return err
	}
	s.listener.SetUnlinkOnClose(false) // by then the name may be another process's
	// No connection is accepted yet. One made before the mode was set waits in the backlog, and only the owner could
	// have made it.
	if err = os.Chmod(s.path, 0o600); err == nil {
		s.file, err = os.Lstat(s.path)
	}
	if err != nil {
		return errors.Join(err, s.listener.Close())
	}
	return nil
}

// remove deletes the socket's files, unless another process has replaced them. The listener must still be open.
func (s *socket) remove() error {
	defer lockSocket(s.dir)()
	if path, err := socketPath(s.dir); err == nil && path == s.path {
		if file, err := os.Lstat(path); err == nil && os.SameFile(file, s.file) {
			return removeSocket(s.dir, s.path)
		}
	}
	return removeFiles(temporaryFiles(s.dir, s.path))
}

// removeSocket deletes the files of dir's socket, which is at path.
func removeSocket(dir, path string) error {
	return removeFiles(append(filesIn(dir), temporaryFiles(dir, path)...))
}

// filesIn returns the files by which clients find the socket of dir.
func filesIn(dir string) []string {
	return []string{filepath.Join(dir, SocketName), filepath.Join(dir, socketPathName)}
}

// temporaryFiles returns the socket at path and its directory, unless that is dir.
func temporaryFiles(dir, path string) []string {
	if filepath.Dir(path) == dir || filepath.Base(path) != SocketName {
		return nil
	}
	return []string{path, filepath.Dir(path)}
}

func removeFiles(paths []string) error {
	var errs []error
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// socketPath returns the path of a data directory's socket, or fs.ErrNotExist if there is none.
func socketPath(dir string) (string, error) {
	b, err := os.ReadFile(filepath.Join(dir, socketPathName))
	if len(b) > 0 { // a crash may have left the file empty
		return strings.TrimSpace(string(b)), err
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	// Use the absolute path, as listenSocket does, so that callers can compare the two.
	path, err := filepath.Abs(filepath.Join(dir, SocketName))
	if err != nil {
		return "", err
	}
	if _, err := os.Lstat(path); err != nil {
		return "", err
	}
	return path, nil
}

func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	d := net.Dialer{Timeout: dialTimeout}
	return d.DialContext(ctx, "unix", path)
}

// isGone reports whether a dial failed because nothing is listening.
func isGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, platform.ErrConnectionRefused)
}

func socketError(err error) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open socket", err,
		"make sure that the data directory can be written, or give a shorter path with --data")
}
