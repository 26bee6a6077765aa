package filesink

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

const (
	// maxNameBytes is the length of the longest name that file systems accept.
	maxNameBytes = 255
	// maxPartitionBytes limits all directories of a row together. An object's whole name can have 1,024 bytes.
	maxPartitionBytes = 700
)

// checkPartitioning validates PartitionBy.
func (c *Config) checkPartitioning() error {
	hasColumns := len(c.Format.Columns) > 0
	for i, name := range c.PartitionBy {
		switch {
		case slices.Contains(c.PartitionBy[:i], name):
			return fmt.Errorf("partition_by: %s is listed twice", name)
		case name == "" || name[0] == '.' || name[0] == '_':
			return fmt.Errorf("partition_by: readers skip a directory for %q, because of its first character", name)
		case hasColumns && !slices.ContainsFunc(c.Format.Columns, func(c Column) bool { return c.Name == name }):
			return fmt.Errorf("partition_by: the files have no column %s", name)
		}
	}
	if hasColumns && len(c.Format.withoutColumns(c.PartitionBy).Columns) == 0 {
		return errors.New("partition_by: it lists all columns, so the files would have none")
	}
	return nil
}

// withoutColumns returns a copy of the format that lacks some columns.
func (f *Format) withoutColumns(columns []string) Format {
	rest := *f
	rest.Columns = slices.DeleteFunc(slices.Clone(f.Columns), func(c Column) bool { return slices.Contains(columns, c.Name) })
	return rest
}

// folderOf returns a function that names the directory of a record, for one goroutine.
func (c *Config) folderOf() func(*sink.Record) (string, error) {
	if len(c.PartitionBy) == 0 {
		return func(r *sink.Record) (string, error) { return r.Topic, nil }
	}
	p := newPartitioner(c.PartitionBy)
	p.escapesCapitals = p.escapesCapitals && !bucket.IsURL(c.Dir)
	return func(r *sink.Record) (string, error) {
		folder, err := p.folder(r.Value)
		switch {
		case err != nil:
			return "", badRow(err, "")
		case r.Topic != "":
			return r.Topic + "/" + string(folder), nil
		}
		return string(folder), nil
	}
}

// Fits returns a function that checks whether a row can be written in the format, for use while the row can still be
// rejected. It returns nil if every row with the columns' types can be written. For a partitioned sink, it also checks that
// the values of the given columns can name directories. The function is safe for concurrent use.
func (f *Format) Fits(partitionBy ...string) func(row []byte) error {
	rest := f.withoutColumns(partitionBy)
	fitsFile := rest.fitsFile()
	if len(partitionBy) == 0 {
		return fitsFile
	}
	pool := sync.Pool{New: func() any { return newPartitioner(partitionBy) }}
	return func(row []byte) error {
		p := pool.Get().(*partitioner)
		defer pool.Put(p)
		if _, err := p.folder(row); err != nil || fitsFile == nil {
			return err
		}
		return fitsFile(row)
	}
}

// partitioner names the directories of rows. It is not safe for concurrent use.
type partitioner struct {
	columns []string
	scan    *jsonscan.Scanner
	fields  []jsonscan.Field
	// escapesCapitals keeps Paris and paris apart on file systems that ignore case, as those of macOS and Windows do.
	escapesCapitals bool
	name, text      []byte
}

func newPartitioner(columns []string) *partitioner {
	return &partitioner{
		columns: columns, scan: jsonscan.New(columns), fields: make([]jsonscan.Field, len(columns)),
		escapesCapitals: runtime.GOOS != "linux",
	}
}

// folder returns the directory of a row, which is valid until the next call.
func (p *partitioner) folder(row []byte) ([]byte, error) {
	if err := p.scan.Scan(row, p.fields); err != nil {
		return nil, err
	}
	p.name = p.name[:0]
	for i, column := range p.columns {
		if i > 0 {
			p.name = append(p.name, '/')
		}
		start := len(p.name)
		p.name = append(appendEscaped(p.name, column, false), '=')
		if err := p.appendValue(p.fields[i]); err != nil {
			return nil, fmt.Errorf("field %s, which names a directory: %w", column, err)
		}
		if len(p.name)-start > maxNameBytes || len(p.name) > maxPartitionBytes {
			return nil, fmt.Errorf("field %s, which names a directory: its value is too long", column)
		}
	}
	return p.name, nil
}

func (p *partitioner) appendValue(f jsonscan.Field) (err error) {
	text := f.Raw
	switch {
	case f.Kind == jsonscan.Missing:
		return errors.New("the row lacks it")
	case f.Kind == jsonscan.Null:
		p.name = append(p.name, NoTime...)
		return nil
	case f.Kind == jsonscan.String && f.Escaped:
		if p.text, err = jsonscan.Unescape(p.text[:0], f.Raw); err != nil {
			return err
		}
		text = p.text
	}
	if len(text) == 0 || string(text) == NoTime {
		return fmt.Errorf("readers would take its value %q for null", text)
	}
	p.name = appendEscaped(p.name, text, p.escapesCapitals)
	return nil
}

// appendEscaped appends text in the percent-encoding of URLs, which the readers of such directories decode.
func appendEscaped[Text string | []byte](dst []byte, text Text, capitals bool) []byte {
	for i := range len(text) {
		c := text[i]
		isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' && !capitals
		isInnerDot := c == '.' && i < len(text)-1 // Windows drops a final one
		if isLetter || '0' <= c && c <= '9' || isInnerDot || strings.IndexByte("-_", c) >= 0 {
			dst = append(dst, c)
		} else {
			dst = fmt.Appendf(dst, "%%%02X", c)
		}
	}
	return dst
}
