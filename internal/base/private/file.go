package private

import (
	"crypto/rand"
	"errors"
	"os"
)

// WriteFile atomically creates or replaces a file that only the process's user can read.
func WriteFile(path string, content []byte) error {
	temporary := path + "." + rand.Text()
	f, err := create(temporary)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return nil
}
