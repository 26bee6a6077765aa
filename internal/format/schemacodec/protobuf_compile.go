package schemacodec

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/genproto/googleapis/type/calendarperiod"
	"google.golang.org/genproto/googleapis/type/color"
	"google.golang.org/genproto/googleapis/type/date"
	"google.golang.org/genproto/googleapis/type/datetime"
	"google.golang.org/genproto/googleapis/type/dayofweek"
	"google.golang.org/genproto/googleapis/type/decimal"
	"google.golang.org/genproto/googleapis/type/expr"
	"google.golang.org/genproto/googleapis/type/fraction"
	"google.golang.org/genproto/googleapis/type/interval"
	"google.golang.org/genproto/googleapis/type/latlng"
	"google.golang.org/genproto/googleapis/type/localized_text"
	"google.golang.org/genproto/googleapis/type/money"
	"google.golang.org/genproto/googleapis/type/month"
	"google.golang.org/genproto/googleapis/type/phone_number"
	"google.golang.org/genproto/googleapis/type/postaladdress"
	"google.golang.org/genproto/googleapis/type/quaternion"
	"google.golang.org/genproto/googleapis/type/timeofday"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/tridentd/tridentd/internal/base/safetext"
)

// googleTypes and confluentFiles are the files that a registry's schemas import without a reference, besides those
// that come with protoc.
var googleTypes = []protoreflect.FileDescriptor{
	calendarperiod.File_google_type_calendar_period_proto,
	color.File_google_type_color_proto,
	date.File_google_type_date_proto,
	datetime.File_google_type_datetime_proto,
	dayofweek.File_google_type_dayofweek_proto,
	decimal.File_google_type_decimal_proto,
	expr.File_google_type_expr_proto,
	fraction.File_google_type_fraction_proto,
	interval.File_google_type_interval_proto,
	latlng.File_google_type_latlng_proto,
	localized_text.File_google_type_localized_text_proto,
	money.File_google_type_money_proto,
	month.File_google_type_month_proto,
	phone_number.File_google_type_phone_number_proto,
	postaladdress.File_google_type_postal_address_proto,
	quaternion.File_google_type_quaternion_proto,
	timeofday.File_google_type_timeofday_proto,
}

var confluentFiles = map[string]string{
	// This file declares only custom options, which are ignored.
	"confluent/meta.proto": `syntax = "proto3"; package confluent;`,
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/types/decimal.proto": `syntax = "proto3"; import public "confluent/type/decimal.proto";`,
	"confluent/type/variant.proto": `syntax = "proto3"; package confluent.type;
		message Variant { bytes metadata = 1; bytes value = 2; }`,
}

func googleType(path string) protoreflect.FileDescriptor {
	if i := slices.IndexFunc(googleTypes, func(f protoreflect.FileDescriptor) bool { return f.Path() == path }); i >= 0 {
		return googleTypes[i]
	}
	return nil
}

// builtIn reports whether a registry knows an imported file without a reference.
func builtIn(path string) bool {
	return strings.HasPrefix(path, "google/protobuf/") || googleType(path) != nil || confluentFiles[path] != ""
}

// ParseProto compiles the .proto file with the given name. open returns the text of that file and of its imports; the
// files that a registry has built in need not exist.
func ParseProto(name string, open func(name string) (string, error)) (*ProtoFile, error) {
	f := &ProtoFile{implicit: &nameSet{}}
	resolve := func(path string) (protocompile.SearchResult, error) {
		text, err := open(path)
		switch {
		case err == nil && path == name:
			return parseProto(path, text, *f.implicit)
		case err == nil:
		case googleType(path) != nil:
			return protocompile.SearchResult{Desc: googleType(path)}, nil
		case confluentFiles[path] != "":
			text = confluentFiles[path]
		default:
			return protocompile.SearchResult{}, err
		}
		return parseProto(path, text, nameSet{})
	}
	c := protocompile.Compiler{
		MaxParallelism: 1, Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(resolve)),
	}
	files, err := c.Compile(context.Background(), name)
	if err != nil {
		return nil, err
	}
	f.file = files[0]
	return f, nil
}

// ParseProtoText is ParseProto for texts in memory, by their names.
func ParseProtoText(name string, texts map[string]string) (*ProtoFile, error) {
	return ParseProto(name, func(name string) (string, error) {
		text, ok := texts[name]
		if !ok {
			return "", fmt.Errorf("the imported file %s is missing", name)
		}
		return text, nil
	})
}

// parseProto parses one file, in any form that a registry returns. It adds the entry messages that its map fields
// imply to implicit.
func parseProto(path, text string, implicit nameSet) (protocompile.SearchResult, error) {
	if b, err := base64.StdEncoding.DecodeString(text); err == nil && len(b) > 0 {
		if file := new(descriptorpb.FileDescriptorProto); proto.Unmarshal(b, file) == nil {
			file.Name = &path
			addJSONNames(file.GetExtension(), file.GetMessageType())
			return protocompile.SearchResult{Proto: file}, nil
		}
	}
	tree, err := parser.Parse(path, strings.NewReader(safetext.Decode(text)), reporter.NewHandler(nil))
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	result, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	file := result.FileDescriptorProto()
	if markMapEntries(file.GetMessageType(), protoreflect.FullName(file.GetPackage()), implicit) {
		// The compiler accepts explicit map entries only in a descriptor without source.
		dropCustomOptions(file.ProtoReflect())
		return protocompile.SearchResult{Proto: file}, nil
	}
	if result, err = parser.ResultFromAST(tree, true, reporter.NewHandler(nil)); err != nil {
		return protocompile.SearchResult{}, err
	}
	dropCustomOptions(result.FileDescriptorProto().ProtoReflect())
	return protocompile.SearchResult{ParseResult: result}, nil
}

// addJSONNames gives some fields, and all those in some messages, their default JSON names if they have none. The
// descriptors in Python's generated code omit them, and the compiler would take them all for the same name.
func addJSONNames(fields []*descriptorpb.FieldDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, f := range fields {
		if f.JsonName == nil {
			f.JsonName = new(jsonName(f.GetName()))
		}
	}
	for _, m := range messages {
		addJSONNames(slices.Concat(m.GetField(), m.GetExtension()), m.GetNestedType())
	}
}

// jsonName removes the underscores from a field's name, and capitalizes the letters that follow them.
func jsonName(field string) string {
	words := strings.Split(field, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// markMapEntries interprets "option map_entry = true", which is how a registry renders the maps of a schema that was
// registered as a descriptor, and reports whether it occurs. It adds the other map entries to implicit.
func markMapEntries(
	messages []*descriptorpb.DescriptorProto, parent protoreflect.FullName, implicit nameSet,
) (found bool) {
	isMapEntry := func(o *descriptorpb.UninterpretedOption) bool {
		return o.GetName()[0].GetNamePart() == "map_entry" && o.GetIdentifierValue() == "true"
	}
	for _, m := range messages {
		name := parent.Append(protoreflect.Name(m.GetName()))
		implicit[name] = m.GetOptions().GetMapEntry()
		if slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), isMapEntry) {
			m.Options, found = &descriptorpb.MessageOptions{MapEntry: new(true)}, true
		}
		found = markMapEntries(m.GetNestedType(), name, implicit) || found
	}
	return found
}

// dropCustomOptions removes the custom options from a parsed descriptor. They never affect the encoding, and a
// registry's own ones change from version to version.
func dropCustomOptions(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case !f.IsList():
			dropCustomOptions(v.Message())
		default:
			list, kept := v.List(), 0
			for i := range list.Len() {
				e := list.Get(i)
				if o, ok := e.Message().Interface().(*descriptorpb.UninterpretedOption); !ok || !o.GetName()[0].GetIsExtension() {
					dropCustomOptions(e.Message())
					list.Set(kept, e)
					kept++
				}
			}
			list.Truncate(kept)
		}
		return true
	})
}
