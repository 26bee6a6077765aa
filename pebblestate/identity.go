package pebblestate

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// identitySize is the number of random bytes in an identity, before they are encoded in hexadecimal.
const identitySize = 16

// Identity distinguishes this database from all others, including those of the same pipeline. It is 32 random
// hexadecimal digits, assigned on first use and never changed. Checkpoints and savepoints keep it. It is empty for a
// read-only database that has none yet. No result depends on it.
func (db *DB) Identity(ctx context.Context) (string, error) {
	id, err := db.identity()
	if id != "" || err != nil || db.opts.ReadOnly {
		return id, err
	}
	err = store{db}.write(ctx, func(w *writer) (func(), error) {
		var err error
		if id, err = db.identity(); id != "" || err != nil { // a concurrent call has assigned it
			return func() {}, err
		}
		var b [identitySize]byte
		_, _ = rand.Read(b[:]) // it never fails
		id = hex.EncodeToString(b[:])
		return func() {}, w.set(keyIdentity, []byte(id))
	})
	if err != nil {
		return "", err
	}
	return id, nil
}

// identity returns the stored identity, or "" if there is none.
func (db *DB) identity() (string, error) {
	v, err := db.acquire()
	if err != nil {
		return "", err
	}
	defer db.release(v)
	b, closer, err := snapshotOf(v).Get(keyIdentity)
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		return "", nil
	case err != nil:
		return "", db.failedRead(err)
	}
	id := string(b)
	if err := closer.Close(); err != nil {
		return "", db.failedRead(err)
	}
	if raw, err := hex.DecodeString(id); err != nil || len(raw) != identitySize {
		return "", db.undecodable("the identity", fmt.Errorf("it is %q", id))
	}
	return id, nil
}
