package kafkagroup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// part is a partition as Kafka names it.
type part struct {
	topic  string
	number int32
}

func (p part) compare(q part) int {
	return cmp.Or(cmp.Compare(p.topic, q.topic), cmp.Compare(p.number, q.number))
}

func (p part) String() string { return fmt.Sprintf("%s-%d", p.topic, p.number) }

// held is the offset that the group holds for a partition, with its metadata.
type held struct {
	next     int64
	stamp    *stamp // nil if another program committed the offset
	metadata string
}

// mark is what this mirror last wrote for a partition.
type mark struct {
	next int64
	txid batch.Txid
	at   time.Time
}

// finding is a problem with the group's offset for one partition.
type finding struct {
	part   part
	code   batch.Code
	stays  bool // a write does not fix it: the offset is left unchanged
	text   string
	remedy string // an imperative sentence
}

// view holds the state of the mirror at one moment, for a comparison with the group's offsets.
type view struct {
	pipeline, source string
	epoch            batch.Epoch
	txid             batch.Txid // the store's last committed txid
	rewind           bool
	refresh          time.Duration
	now              time.Time
	written          map[part]mark
	aside            map[part]refusal
}

// compare returns the positions that must be written to the group, and the problems with the offsets that the group
// has. Both are in the order of positions.
func (v *view) compare(positions []txstate.SavedPosition, has map[part]held) (write []txstate.SavedPosition, findings []finding) {
	for _, p := range positions {
		at := part{p.Topic, p.Number}
		h, there := has[at]
		f, due := v.one(p, at, h, there)
		if f != nil {
			f.part = at
			findings = append(findings, *f)
		}
		if r, ok := v.aside[at]; due && (!ok || !v.now.Before(r.until)) {
			write = append(write, p)
		}
	}
	return write, findings
}

func (v *view) one(p txstate.SavedPosition, at part, h held, there bool) (*finding, bool) {
	last, known := v.written[at]
	switch {
	case !there && known:
		return &finding{
			code: batch.CodeGroupLost, text: fmt.Sprintf("the offset of %s is gone from the group, which has expired or was deleted; %d is written again", at, p.Next),
			remedy: "keep offsets.retention.minutes above an hour, and leave the group to the pipeline",
		}, true
	case !there:
		return nil, true
	case h.stamp == nil:
		if h.next == p.Next || known && h.next == last.next {
			return nil, true
		}
		return v.replaced(at, h, p, "somebody else"), true
	case h.stamp.Pipeline != v.pipeline:
		return v.occupied(at, h, "pipeline "+h.stamp.Pipeline), false
	case v.rewind:
		return nil, true
	case h.stamp.Source != v.source:
		// An offset from an earlier epoch is taken to be this source's own, from before it was renamed.
		if h.stamp.Epoch < v.epoch {
			return nil, true
		}
		return v.occupied(at, h, "source "+h.stamp.Source), false
	// Compare with the store's txid, not the partition's. A restored store eventually passes the txid of the group's
	// offset, but the partition's txid never does if the partition gets no more records.
	case h.stamp.Txid > v.txid:
		return &finding{
			code: batch.CodeGroupAhead, stays: true,
			text: fmt.Sprintf("the group holds %d for %s, written at txid %d; the store is at %d, and has reached txid %d", h.next, at, h.stamp.Txid, p.Next, v.txid),
			remedy: "make sure that the pipeline doesn't run from another data directory too; commits to the group resume once the store has passed it, " +
				"or when its offsets are deleted (kafka-consumer-groups --delete)",
		}, false
	case known && h.stamp.Txid < last.txid:
		f := v.replaced(at, h, p, "the brokers have lost acknowledged commits, or another process of this pipeline")
		f.remedy = "check the brokers for an unclean leader election of __consumer_offsets, and " + f.remedy
		return f, true
	case known && h.next != last.next:
		return v.replaced(at, h, p, "another process of this pipeline"), true
	case h.stamp.Txid == p.Txid && h.next == p.Next:
		return nil, v.now.Sub(last.at) >= v.refresh
	default:
		return nil, true
	}
}

func (v *view) replaced(at part, h held, p txstate.SavedPosition, who string) *finding {
	return &finding{
		code: batch.CodeGroupForeign, text: fmt.Sprintf("%s has committed %d for %s to the group; %d is written in its place", who, h.next, at, p.Next),
		remedy: "leave the group to the pipeline: give other consumers a group of their own",
	}
}

func (v *view) occupied(at part, h held, who string) *finding {
	return &finding{
		code: batch.CodeGroupForeign, stays: true, text: fmt.Sprintf("the group's offset of %s, %d, belongs to %s", at, h.next, who),
		remedy: "give each pipeline, and each source of one topic, a group of its own; if the other is gone, delete its offsets (kafka-consumer-groups --delete)",
	}
}

// summarize combines the findings with the given code into one error. There must be at least one.
func summarize(findings []finding, code batch.Code, source, group string) *batch.Error {
	i := slices.IndexFunc(findings, func(f finding) bool { return f.code == code })
	f := findings[i]
	more := 0
	for _, g := range findings[i+1:] {
		if g.code == code {
			more++
		}
	}
	text := f.text
	if more > 0 {
		text += fmt.Sprintf(" (and %d more partitions)", more)
	}
	return batch.NewError(batch.Transient, code, "mirror", fmt.Errorf("consumer group %s: %s", group, text), f.remedy).
		At(batch.Partition{Source: source, Topic: f.part.topic, Number: f.part.number}, batch.NoOffset)
}
