package decode

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// memberLister is a catalog.Decoder of records that have a schema.
type memberLister interface {
	// Members names the fields of the record that was decoded last.
	Members() []string
}

// LostFieldCheck stops the run at a record with a field that a sink without a list of fields would lose. Writing such a
// field unasked could expose it.
type LostFieldCheck struct {
	sinks  []checkedSink
	schema memberLister // nil for JSON
}

type checkedSink struct {
	catalog.SinkWithoutFields
	known *knownFields
}

// knownFields has the members of an object that are written or dropped.
type knownFields struct {
	// members has nil for a member that is known as a whole. For any other, it has those of its own members that are known.
	members map[string]*knownFields
	listed  []string     // the keys of members, in the order of the sink's fields
	index   *names.Index // of listed; nil until find needs it
}

func newKnownFields() *knownFields { return &knownFields{members: map[string]*knownFields{}} }

// NewLostFieldCheck returns the check for the records of a decoder, or nil if they need none.
func NewLostFieldCheck(f *catalog.Format, d catalog.Decoder) *LostFieldCheck {
	schema, hasSchema := d.(memberLister)
	if len(f.SinksWithoutFields) == 0 || !hasSchema && f.Encoding != catalog.JSON {
		return nil
	}
	c := &LostFieldCheck{schema: schema}
	for _, sink := range f.SinksWithoutFields {
		known := newKnownFields()
		for _, path := range slices.Concat(sink.Written, sink.Dropped) {
			known.add(catalog.DataName(path))
		}
		c.sinks = append(c.sinks, checkedSink{sink, known})
	}
	return c
}

// add adds a path, both as one name and as nested ones.
func (k *knownFields) add(path string) {
	k.set(path, nil)
	first, rest, nested := strings.Cut(path, ".")
	if _, exists := k.members[first]; nested && !exists {
		k.set(first, newKnownFields())
	}
	if nested && k.members[first] != nil {
		k.members[first].add(rest)
	}
}

func (k *knownFields) set(name string, inner *knownFields) {
	if _, exists := k.members[name]; !exists {
		k.listed = append(k.listed, name)
	}
	k.members[name] = inner
}

// find returns the entry of a member, which the data may spell differently.
func (k *knownFields) find(name string) (_ *knownFields, ok bool) {
	if inner, isExact := k.members[name]; isExact {
		return inner, true
	}
	if k.index == nil {
		k.index = names.NewIndex(k.listed)
	}
	i, _ := k.index.Find(name)
	if i < 0 {
		return nil, false
	}
	return k.members[k.listed[i]], true
}

// appendUnknown appends the paths of the other members of a JSON object.
func (k *knownFields) appendUnknown(paths []string, object []byte) []string {
	jsonscan.Members(object, func(name, member jsonscan.Field) bool {
		text := name.Raw
		if name.Escaped {
			text, _ = jsonscan.Unescape(nil, name.Raw) // a name that is not valid text is unknown
		}
		inner, isKnown := k.find(mem.Text(text))
		if !isKnown {
			paths = append(paths, string(text))
		} else if inner != nil && member.Kind == jsonscan.Object {
			for _, path := range inner.appendUnknown(nil, member.Raw) {
				paths = append(paths, string(text)+"."+path)
			}
		}
		return true
	})
	return paths
}

// Check returns a *batch.Error if a sink would lose a field of the record that was decoded last.
func (c *LostFieldCheck) Check(r *batch.Record) error {
	for i := range c.sinks {
		if unknown := c.unknownTo(c.sinks[i].known, r); unknown != nil {
			return c.sinks[i].refuse(unknown)
		}
	}
	return nil
}

func (c *LostFieldCheck) unknownTo(known *knownFields, r *batch.Record) (unknown []string) {
	if c.schema == nil {
		doc, _ := schemaid.Trim(r.Value)
		if firstByte(doc) != '{' {
			return nil
		}
		return known.appendUnknown(nil, doc[slices.Index(doc, '{'):])
	}
	for _, name := range c.schema.Members() {
		if _, isKnown := known.find(name); !isKnown {
			unknown = append(unknown, name)
		}
	}
	return unknown
}

func (s *checkedSink) refuse(unknown []string) error {
	for i, name := range unknown {
		if catalog.IsProperty(name) {
			unknown[i] = catalog.DataPrefix + name
		}
	}
	cause := fmt.Errorf("sink %s has no list of fields, and would lose those that the pipeline does not declare: %s",
		s.Name, listFields(unknown))
	remedy := fmt.Sprintf("to write them, add to the sink `fields: [%s]`; to leave them out, add `fields: [%s]`",
		listFields(slices.Concat(s.Written, unknown)), listFields(s.Written))
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode", cause, remedy)
}

var plainField = regexp.MustCompile(`^[\pL_][\pL\pN_.]*$`)

// listFields spells the items of a list in YAML.
func listFields(fields []string) string {
	items := slices.Clone(fields)
	for i, name := range items {
		if !plainField.MatchString(name) {
			items[i] = strconv.Quote(name)
		}
	}
	return strings.Join(items, ", ")
}
