package pebblestate

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/txstate"
)

func appendDeletion(b []byte, d txstate.Deletion) []byte {
	b = enc.AppendString(b, d.State)
	b = enc.AppendList(b, d.Keys, enc.AppendString)
	b = enc.AppendList(b, d.Types, enc.AppendString)
	return enc.AppendList(b, d.Names, func(b []byte, n txstate.KeyNames) []byte {
		return enc.AppendList(enc.AppendString(b, n.Of), n.Columns, enc.AppendString)
	})
}

func readDeletion(r *enc.Reader) txstate.Deletion {
	d := txstate.Deletion{State: r.String()}
	d.Keys = readSlice(r, 1, r.String)
	d.Types = readSlice(r, 1, r.String)
	d.Names = readSlice(r, 2, func() txstate.KeyNames {
		return txstate.KeyNames{Of: r.String(), Columns: readSlice(r, 1, r.String)}
	})
	return d
}
