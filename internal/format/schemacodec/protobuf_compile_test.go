package schemacodec

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	withMap = `syntax = "proto3"; package shop;
message Order {
  map<string, int64> labels = 1;
  message Line { string sku = 1; }
  message Note { string text = 1; }
}`
	// This is how a registry returns withMap if it was registered as a descriptor.
	withEntry = `syntax = "proto3"; package shop;
message Order {
  repeated .shop.Order.LabelsEntry labels = 1;
  message LabelsEntry {
    option map_entry = true;
    string key = 1;
    int64 value = 2;
  }
  message Line { string sku = 1; }
  message Note { string text = 1; }
}`
)

func TestMapsAndMessageIndexesInEachFormOfASchema(t *testing.T) {
	descriptor := mustMarshal(t, nil, protodesc.ToFileDescriptorProto(mustProto(t, withMap, "Order").desc.ParentFile()))
	for _, c := range []struct{ text, messages, line string }{
		{withMap, "Line Note Note -", "[0 0]"},
		{"\ufeff" + strings.ReplaceAll(withMap, "\n", "\r\n"), "Line Note Note -", "[0 0]"},
		{withEntry, "- Line Note -", "[0 1]"},
		{base64.StdEncoding.EncodeToString(descriptor), "- Line Note -", "[0 1]"},
	} {
		f, err := ParseProtoText("a.proto", map[string]string{"a.proto": c.text})
		if err != nil {
			t.Fatal(err)
		}
		found := []string{"-", "-", "-", "-"}
		for i := range found {
			if m, err := f.At([]int{0, i}); err == nil {
				found[i] = string(m.desc.Name())
			}
		}
		line := fmt.Sprint(mustProto(t, c.text, "Order.Line").Index())
		if got := strings.Join(found, " "); got != c.messages || line != c.line {
			t.Errorf("%s\nhas the messages %s, and Line at %s", c.text, got, line)
		}
		ts := columns("labels", "labels.x")
		got := rowText(t, protoReader(mustProto(t, c.text, "Order"))(ts), []byte("\x0a\x05\x0a\x01x\x10\x05"), ts)
		if got != `labels={"x":5} labels.x=5` {
			t.Errorf("%s\nreads %s", c.text, got)
		}
	}
}

func TestBuiltInImportsAreReadAndWritten(t *testing.T) {
	m := mustProto(t, `syntax = "proto3";
import "confluent/meta.proto";
import "confluent/type/decimal.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto";
import "google/type/date.proto";
import "google/type/money.proto";
message Sale {
  option (confluent.message_meta) = {doc: "a sale"};
  confluent.type.Decimal amount = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}], tags: ["PII"]}];
  google.type.Date day = 2;
  repeated google.type.Money prices = 3;
  google.protobuf.Struct extra = 4;
  google.protobuf.Timestamp until = 5;
}`, "Sale")
	b := encodeProto(t, m, `{"amount":{"value":"MDk=","scale":2},"day":{"year":2026,"month":1,"day":31},
		"prices":[{"currencyCode":"EUR","units":"3"}],"extra":{"a":{"b":[1.5,null,"x",true]}},"until":"9999-12-31T23:59:59Z"}`)
	ts := columns("amount", "amount.scale", "day.year", "prices", "extra.a.b", "extra.none", "until")
	want := `amount="123.45" amount.scale=2 day.year=2026 prices=[{"currency_code":"EUR","nanos":0,"units":3}] ` +
		`extra.a.b=[1.5,null,"x",true] extra.none=null until="9999-12-31T23:59:59Z"`
	if got := rowText(t, protoReader(m)(ts), b, ts); got != want || len(m.Imports()) > 0 {
		t.Errorf("got  %s\nwant %s\nimports %v", got, want, m.Imports())
	}
	written := dynamicpb.NewMessage(m.desc)
	r := rowOf(t, protoReader(m), b, "amount", "day", "prices", "extra", "until")
	if err := proto.Unmarshal(mustWrite(t, protoWriter(t, m, r)), written); err != nil || string(mustMarshal(t, nil, written)) != string(b) {
		t.Errorf("written as %v, %v", written, err)
	}
}

func TestCompatibleProtobufChangesAreRead(t *testing.T) {
	const head = `syntax = "proto3"; message In { int32 a = 1; int32 b = 2; } `
	writer := mustProto(t, head+`enum E { A = 0; B = 1; NEW = 7; }
message M { E e = 1; int64 wide = 2; repeated string names = 3; repeated In parts = 4; In blob = 5; string added = 6; }`, "M")
	reader := mustProto(t, head+`enum E { A = 0; B = 1; }
message M { E e = 1; int32 wide = 2; string names = 3; In parts = 4; bytes blob = 5; }`, "M")
	b := encodeProto(t, writer, `{"e":"NEW","wide":"5","names":["x","y"],"parts":[{"a":1},{"b":2}],"blob":{"a":1},"added":"z"}`)
	ts := columns("e", "wide", "names", "parts.a", "parts.b", "blob")
	if got := rowText(t, protoReader(reader)(ts), b, ts); got != `e="7" wide=5 names="y" parts.a=1 parts.b=2 blob="CAE="` {
		t.Error(got)
	}
}

func TestADescriptorNeedsNoJSONNames(t *testing.T) {
	file := protodesc.ToFileDescriptorProto(mustProto(t, `syntax = "proto3";
message M { int32 order_id = 1; int32 n = 2; map<string, int32> by_shop = 3; }`, "M").desc.ParentFile())
	outer := file.GetMessageType()[0]
	for _, m := range []*descriptorpb.DescriptorProto{outer, outer.GetNestedType()[0]} {
		for _, f := range m.GetField() {
			f.JsonName = nil
		}
	}
	b, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	m := mustProto(t, base64.StdEncoding.EncodeToString(b), "M")
	ts := columns("order_id", "by_shop.a")
	record := encodeProto(t, m, `{"orderId":1,"byShop":{"a":2}}`)
	if got := rowText(t, protoReader(m)(ts), record, ts); got != "order_id=1 by_shop.a=2" {
		t.Error(got)
	}
}

func TestGroupsAreReadAndWritten(t *testing.T) {
	m := mustProto(t, `syntax = "proto2";
message M { optional group One = 1 { optional int32 a = 2; } repeated group Many = 3 { optional string s = 4; } }`, "M")
	b := encodeProto(t, m, `{"one":{"a":7},"many":[{"s":"x"},{"s":"y"}]}`)
	for _, one := range []string{"one", "one.a"} {
		r := rowOf(t, protoReader(m), b, one, "many")
		if written := mustWrite(t, protoWriter(t, m, r)); string(written) != string(b) {
			t.Errorf("from the field %s: %x, want %x", one, written, b)
		}
	}
}
