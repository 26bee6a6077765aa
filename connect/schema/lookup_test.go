package schema

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

func TestSoftDeletedReferencesAreFollowed(t *testing.T) {
	server := schematest.New(t)
	server.Add("part", "AVRO", `{"type":"record","name":"my-shop.Part","fields":[{"name":"n","type":"int","default":null}]}`)
	id := server.Add("events", "AVRO", `["null","my-shop.Part"]`, schematest.Reference{Name: "my-shop.Part", Subject: "part", Version: 1})
	server.Delete("part")
	if s, err := newRegistry(t, server.URL).avroNumbered(t.Context(), id); err != nil || !s.Has("n") {
		t.Errorf("%v, %v", s, err)
	}
}

func TestAMessageIsCheckedOnceItsIDIsKnown(t *testing.T) {
	server := schematest.New(t)
	r := newRegistry(t, server.URL)
	dec := Protobuf[*emptypb.Empty]("").Registry(r).New()
	record := &batch.Record{Value: AppendIndex(AppendID(nil, 70_001), []int{0})}
	var v *emptypb.Empty
	if err := dec.Decode(record, &v); err != nil {
		t.Fatal(err)
	}
	server.Add("late", "PROTOBUF", `syntax = "proto3"; message Refund {}`)
	clear(r.lag.unknown)
	if err := dec.Decode(record, &v); err == nil || !strings.Contains(err.Error(), "is a Refund") {
		t.Errorf("after it was registered: %v", err)
	}
}

func TestATokenFileIsReadForEachRequest(t *testing.T) {
	server := schematest.New(t)
	server.RequireToken("new")
	id, path := server.Add("s", "AVRO", avroText), filepath.Join(t.TempDir(), "token")
	r, err := New(Config{URLs: []string{server.URL}, TokenFile: path})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		next string
		code batch.Code
	}{{"old\n", batch.CodeConfiguration}, {"new\n", batch.CodeUnauthorized}} {
		if _, err := r.avroNumbered(t.Context(), id); batch.CodeOf(err) != c.code {
			t.Errorf("before the token is %q: %v", c.next, err)
		}
		if err := os.WriteFile(path, []byte(c.next), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.avroNumbered(t.Context(), id); err != nil {
		t.Error(err)
	}
}

func (r *Registry) avroNumbered(ctx context.Context, id int) (*schemacodec.AvroSchema, error) {
	return r.avroByID(ctx, schemaid.ID{Number: id})
}
