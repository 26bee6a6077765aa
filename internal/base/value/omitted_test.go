package value_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

type (
	Payer struct{ ID, Name int }
	Payee struct{ ID int }
	level int

	stamped struct {
		time.Time
		Cents int
	}
	ownStamp struct {
		time.Time
		Cents int
	}
	lossy struct {
		Payer
		*Payee
		level
		Name     int
		Secret   int `json:"-"`
		Silenced int `json:"-" trident:"-"`
		Stored   int `json:"-" tridentstore:"stored"`
		Stamp    *stamped
		Own      ownStamp
		Next     *lossy
	}
	audited struct {
		Column int `json:"-"`
		Items  map[string][]lossy
	}
)

func (s ownStamp) MarshalJSON() ([]byte, error) { return json.Marshal([]any{s.Time, s.Cents}) }

func (s *ownStamp) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &[]any{&s.Time, &s.Cents}) }

func pathsOf(all []value.Omission) (paths []string) {
	for _, o := range all {
		paths = append(paths, o.Path)
	}
	return paths
}

func TestOmissions(t *testing.T) {
	row, err := value.RowOf[audited]()
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, field := range []string{"Payer.ID", "Payer.Name", "Payee.ID", "level", "Secret", "Stamp.Cents"} {
		want = append(want, "value_test.audited.Items[][]."+field)
	}
	if got := pathsOf(row.Any().Omissions()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	// Exactly those fields are lost.
	full := lossy{Payer: Payer{1, 2}, Payee: &Payee{3}, level: 4, Name: 5, Secret: 6, Stored: 7, Stamp: &stamped{Cents: 8}}
	kept := audited{9, map[string][]lossy{"": {{Name: 5, Stored: 7, Stamp: new(stamped)}}}}
	got, err := row.Decode(row.Append(nil, audited{9, map[string][]lossy{"": {full}}}))
	if err != nil || !reflect.DeepEqual(got, kept) {
		t.Errorf("got %+v, want %+v; error %v", got, kept, err)
	}
}

func TestWireOmissions(t *testing.T) {
	type note struct {
		time.Time
		Text any // this makes the Wire use the inherited marshaler
	}
	type sent struct {
		Secret int `json:"-"`
		Whole  stamped
		Notes  []note
	}
	want := []string{"value_test.sent.Notes[].Text"}
	if got := pathsOf(value.WireOmissions(reflect.TypeFor[sent]())); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Adding the tag must not change how the other fields are stored, so encoding/json is the oracle.
func TestStoreTagKeepsTheOtherFields(t *testing.T) {
	type Others struct {
		*Payer
		Quoted *int64    `json:"q,string"`
		Empty  []int     `json:",omitempty"`
		Zero   time.Time `json:"z,omitzero"`
		Text   string
		Bytes  []byte
	}
	type tagged struct {
		Others
		PIN int `json:"-" tridentstore:"pin"`
	}
	type plain struct {
		Others
		PIN int `json:"pin"`
	}
	ours, errOurs := value.CellOf[tagged]()
	std, errStd := value.CellOf[plain]()
	if errOurs != nil || errStd != nil {
		t.Fatal(errOurs, errStd)
	}
	full := Others{&Payer{1, 2}, new(int64(-3)), []int{4}, time.Unix(5, 0).UTC(), "<\u2028}\"", []byte{6}}
	for _, v := range []tagged{{}, {full, 7}} {
		b, want := ours.Append(nil, v), std.Append(nil, plain(v))
		if !slices.Equal(b, want) {
			t.Errorf("got %q, want %q", b, want)
		}
		if got, err := ours.Decode(b); err != nil || !reflect.DeepEqual(got, v) {
			t.Errorf("got %+v, want %+v; error %v", got, v, err)
		}
	}
	if _, err := ours.Encode(nil, tagged{Others: Others{Text: "\xff"}}); err == nil {
		t.Error("invalid UTF-8 is stored")
	}
}

type byPointer struct {
	PIN int `json:"-"`
}

func (p *byPointer) MarshalJSON() ([]byte, error) { return json.Marshal(p.PIN) }

func (p *byPointer) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &p.PIN) }

func TestOmissionsWhereJSONSkipsAMarshaler(t *testing.T) {
	type cards struct {
		Called  []byPointer
		Skipped byPointer
	}
	row, err := value.RowOf[cards]()
	if err != nil {
		t.Fatal(err)
	}
	stored := string(row.Append(nil, cards{[]byPointer{{1}}, byPointer{2}}))
	got := pathsOf(row.Any().Omissions())
	if stored != "\x0b\x03[1]\x0b\x02{}" || !slices.Equal(got, []string{"value_test.cards.Skipped.PIN"}) {
		t.Errorf("stored %q, omitted %q", stored, got)
	}
}
