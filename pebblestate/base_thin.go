package pebblestate

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// Each change of a pipeline makes a base, at which the history of the states that it has added or edited begins. A base
// keeps the SSTables that it links to on disk, so these limits apply to all but the oldest and the newest two.
const (
	maxMiddleBases = 30
	// minMiddleBytes is the space that they may take together, unless the newest base is larger.
	minMiddleBytes = 256 << 20
)

// newestBases is the number of the newest bases, which always stay.
const newestBases = 2

// ThinBases removes middle bases: first those that findSpare returns, and then the older ones as far as they exceed
// their limits. The oldest base stays, so that the history of a state reaches across any number of changes that leave
// it alone.
func ThinBases(db *DB, findSpare func([]Base) ([]batch.Txid, error)) error {
	bases, err := db.Bases()
	if err != nil || len(bases) <= newestBases+1 {
		return err
	}
	spare, err := findSpare(bases)
	if err != nil { // the limits hold nevertheless
		return errors.Join(err, db.limitBases(minMiddleBytes))
	}
	oldest := bases[0].Txid
	newest := bases[len(bases)-newestBases].Txid
	err = db.removeBases(func(txid batch.Txid) bool { return oldest < txid && txid < newest && slices.Contains(spare, txid) })
	if err != nil {
		return err
	}
	return db.limitBases(minMiddleBytes)
}

func (db *DB) limitBases(minBytes int64) error {
	bases, err := db.Bases()
	if err != nil || len(bases) <= newestBases+1 {
		return err
	}
	middle := bases[1 : len(bases)-newestBases]
	counted := map[string]bool{}
	for _, b := range slices.Concat(bases[:1], bases[len(bases)-newestBases:]) {
		if _, err := db.addedBytes(b.Txid, counted); err != nil {
			return err
		}
	}
	free := max(minBytes, bases[len(bases)-1].Bytes)
	for i, b := range slices.Backward(middle) {
		bytes, err := db.addedBytes(b.Txid, counted)
		if err != nil {
			return err
		}
		free -= bytes
		if free < 0 || len(middle)-i > maxMiddleBases {
			return db.removeBases(func(txid batch.Txid) bool { return bases[0].Txid < txid && txid <= b.Txid })
		}
	}
	return nil
}

// addedBytes returns the size of a base without the SSTables that have been counted, and adds its own to those.
func (db *DB) addedBytes(txid batch.Txid, counted map[string]bool) (bytes int64, _ error) {
	info, err := db.readBase(txid)
	for _, f := range info.Files {
		if !counted[f.Path] {
			bytes += f.Size
		}
		counted[f.Path] = isTable(f.Path)
	}
	return bytes, err
}
