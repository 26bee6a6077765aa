package catalogs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
)

// localFile is a new file that Close makes durable. The library closes some files twice.
type localFile struct {
	*os.File
	finish func() error
}

func (f localFile) Close() error { return f.finish() }

func createLocal(path string) (iceio.FileWriter, error) {
	dir := filepath.Dir(path)
	if err := makeDir(dir); err != nil {
		return nil, localFailure(err)
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, localFailure(err)
	}
	finish := func() error { return errors.Join(f.Sync(), f.Close(), platform.SyncDir(dir)) }
	return localFile{f, sync.OnceValue(finish)}, nil
}

// localFailure marks those errors of a local file that a retry cannot cure. err may be nil.
func localFailure(err error) error {
	if _, isClassified := errors.AsType[*batch.Error](err); isClassified {
		return err
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, operation, err, "give this user read and write access to the directory")
	}
	return err
}

// makeDir creates a directory and its parents durably.
func makeDir(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o777); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return platform.SyncDir(parent)
}
