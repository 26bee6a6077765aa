package kafkasink

import (
	"cmp"
	"encoding/hex"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Kafka compares keys as bytes, so a record replaces or deletes only those whose keys were encoded in the same way. The
// sink stores the encoding with its progress, and lossWatch reports a change.

// keyEncoding says how keys are written. The zero value means text.
type keyEncoding struct {
	Format string `json:"format,omitempty"` // Config.KeyFormat
	Prefix string `json:"prefix,omitempty"` // the result of Config.KeyHead, in hexadecimal
}

// keyHeadOf returns the prefix for the key of a record.
func (s *Sink) keyHeadOf(r *sink.Record) []byte {
	if r.Key == nil || sinkport.HasLogKey(r) {
		return nil
	}
	return s.keyHead
}

// restoreKeyEncoding takes the stored encoding of the output up to txid, and the prefix that keys get now.
func (w *lossWatch) restoreKeyEncoding(stored keyEncoding, txid batch.Txid, prefix []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.currentKeys = keyEncoding{Format: w.cfg.KeyFormat, Prefix: hex.EncodeToString(prefix)}
	w.writtenKeys = w.currentKeys
	if txid > 0 && w.cfg.Deletes {
		w.writtenKeys = stored
	}
}

func (w *lossWatch) writtenKeyEncoding() keyEncoding {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writtenKeys
}

func (c *Config) keyEncodingError(was, is keyEncoding) error {
	change := fmt.Sprintf("the format of the keys has changed from %s to %s",
		cmp.Or(was.Format, "text"), cmp.Or(is.Format, "text"))
	if was.Format == is.Format {
		change = fmt.Sprintf("the registry has another ID for the key's schema (keys began with 0x%s, and now with 0x%s)",
			was.Prefix, is.Prefix)
	}
	return phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "checking the output",
		fmt.Errorf("topic %s: %s, so %w", c.Topic, change, sinkport.ErrKeyEncoding), sinkport.KeyEncodingRemedy(c.Sink))
}
