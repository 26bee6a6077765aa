package pebblestate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// Plan is a stored pipeline definition: the hash by which ledger entries refer to it, and its description, a JSON
// document that is opaque to the store. The description of an earlier plan is kept as long as a ledger entry names
// it.
type Plan struct {
	Sum        uint64
	Definition json.RawMessage
}

const (
	planVersion           = 1
	compressedPlanVersion = 2
)

// appendPlan encodes a plan without its hash, which is part of the key.
func appendPlan(b []byte, p *Plan) []byte {
	if len(p.Definition) > maxUncompressedPlan {
		b = enc.AppendBytes(append(b, compressedPlanVersion), compressPlan(p.Definition))
	} else {
		b = enc.AppendBytes(append(b, planVersion), p.Definition)
	}
	return enc.AppendUint64(b, p.check())
}

// check returns the plan's checksum. It also covers Sum, so that one plan's description cannot be mistaken for
// another's.
func (p *Plan) check() uint64 {
	h := xxhash.New()
	_, _ = h.Write(enc.AppendUint64(nil, p.Sum)) // it never fails
	_, _ = h.Write(p.Definition)
	return h.Sum64()
}

// lastValid is the hash of the description that isValid has last accepted. A run reads the same one many times.
var lastValid atomic.Uint64

// isValid reports whether the description is JSON.
func (p *Plan) isValid() bool {
	hash := xxhash.Sum64(p.Definition)
	if hash != lastValid.Load() && !json.Valid(p.Definition) {
		return false
	}
	lastValid.Store(hash)
	return true
}

// decodePlan returns a plan whose description may share memory with b, or with earlier results.
func decodePlan(key, b []byte) (Plan, error) {
	k := enc.NewReader(key[1:])
	p := Plan{Sum: k.Uint64()}
	if err := k.Done(); err != nil {
		return p, err
	}
	r := enc.NewReader(b)
	description, err := readDescription(r)
	if err != nil {
		return p, err
	}
	p.Definition = description
	check := r.Uint64()
	switch err := r.Done(); {
	case err != nil:
		return p, err
	case check != p.check():
		return p, fmt.Errorf("%w: its checksum is wrong", enc.ErrMalformed)
	case !p.isValid():
		return p, fmt.Errorf("%w: its description is not valid JSON", enc.ErrMalformed)
	}
	return p, nil
}

// readDescription reads the version and the description of a plan. The caller must not modify the result.
func readDescription(r *enc.Reader) ([]byte, error) {
	switch version := r.Byte(); {
	case version == planVersion, r.Err() != nil:
		description := r.Bytes()
		return description, r.Err()
	case version == compressedPlanVersion:
		return expandPlan(r.Bytes())
	default:
		return nil, fmt.Errorf("%w: plan of version %d, version %d is known", enc.ErrMalformed, version, compressedPlanVersion)
	}
}

func planKey(sum uint64) []byte { return enc.AppendUint64([]byte{kindPlan}, sum) }

// Plan returns the plan that the store's states belong to; ok is false if none has been set.
func (db *DB) Plan(ctx context.Context) (p Plan, ok bool, err error) {
	if err := ctx.Err(); err != nil {
		return p, false, err
	}
	v, err := db.acquire()
	if err != nil {
		return p, false, err
	}
	defer db.release(v)
	p, ok, err = db.planAt(v)
	p.Definition = bytes.Clone(p.Definition)
	return p, ok, err
}

// planAt returns the plan that the states of a version belong to. The caller must not modify it.
func (db *DB) planAt(v *version) (p Plan, ok bool, err error) {
	b, ok, err := db.read(v, keyPlan)
	if err != nil || !ok {
		return p, false, err
	}
	r := enc.NewReader(b)
	sum := r.Uint64()
	if err := r.Done(); err != nil {
		return p, false, db.undecodable("the plan's hash", err)
	}
	p, ok, err = db.planWith(v, sum)
	if err == nil && !ok {
		err = db.undecodable(fmt.Sprintf("plan %016x", sum), errors.New("its description is missing"))
	}
	return p, ok, err
}

// PlanWith returns the plan of a hash, which a ledger entry may name; ok is false if the store doesn't know it.
func (db *DB) PlanWith(ctx context.Context, sum uint64) (p Plan, ok bool, err error) {
	if err := ctx.Err(); err != nil {
		return p, false, err
	}
	v, err := db.acquire()
	if err != nil {
		return p, false, err
	}
	defer db.release(v)
	p, ok, err = db.planWith(v, sum)
	p.Definition = bytes.Clone(p.Definition)
	return p, ok, err
}

func (db *DB) planWith(v *version, sum uint64) (p Plan, ok bool, err error) {
	key := planKey(sum)
	b, ok, err := db.read(v, key)
	if err != nil || !ok {
		return p, false, err
	}
	if p, err = decodePlan(key, b); err != nil {
		return p, false, db.undecodable(fmt.Sprintf("plan %016x", sum), err)
	}
	return p, true, nil
}

// read returns a copy of the value of a key.
func (db *DB) read(v *version, key []byte) ([]byte, bool, error) {
	b, closer, err := snapshotOf(v).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, db.failedRead(err)
	}
	return bytes.Clone(b), true, closer.Close()
}

// SetPlan records the plan of the next batches, in one synced write.
func (db *DB) SetPlan(ctx context.Context, p Plan) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.putPlan(&p) })
}

func (w *writer) putPlan(p *Plan) error {
	if !p.isValid() {
		panic(fmt.Sprintf("pebblestate: the description of plan %016x is not valid JSON", p.Sum))
	}
	if err := w.set(planKey(p.Sum), appendPlan(nil, p)); err != nil {
		return err
	}
	w.db.planWritten = true
	return w.set(keyPlan, enc.AppendUint64(nil, p.Sum))
}

// PlanOf returns the fields of the Plan that the states of a snapshot belong to. They are zero if none has been set.
func PlanOf(s *Snapshot) (sum uint64, definition []byte, _ error) {
	p, _, err := s.db.planAt(s.v)
	return p.Sum, p.Definition, err
}
