package pgvalue

import (
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// opaqueEncoder returns the binary encoder of a built-in type that the engine carries as text, such as inet or a range.
// Drivers ask for binary whenever they know a type, so pgx's codecs convert it.
func opaqueEncoder(t sqlfunc.Type) Encoder {
	if t.Name() == "timetz" {
		return appendTimeWithZone
	}
	types, oid := pgtype.NewMap(), t.OID()
	known, ok := types.TypeForOID(oid)
	return func(dst []byte, v value.Value) ([]byte, error) {
		if !ok || !known.Codec.FormatSupported(pgtype.BinaryFormatCode) {
			return nil, noBinary(t)
		}
		decoded, err := known.Codec.DecodeValue(types, oid, pgtype.TextFormatCode, []byte(v.Str()))
		var data []byte
		if err == nil {
			data, err = types.Encode(oid, pgtype.BinaryFormatCode, decoded, []byte{})
		}
		if err != nil {
			return nil, pgerror.Errorf(pgerror.InvalidTextRepresentation,
				"%.60q is not a valid %s: %w", v.Str(), t, err)
		}
		if oid == pgtype.CIDROID && len(data) > 2 {
			data[2] = 1 // the flag that tells it from an inet
		}
		return append(dst, data...), nil
	}
}

// appendTimeWithZone converts a text such as 12:00:00+05:30 to microseconds, and seconds west of Greenwich.
func appendTimeWithZone(dst []byte, v value.Value) ([]byte, error) {
	text := v.Str()
	sign := strings.LastIndexAny(text, "+-")
	if sign < 0 {
		return nil, pgerror.Errorf(pgerror.InvalidDatetimeFormat, "%.60q is not a valid time with time zone", text)
	}
	clock, err := pgtext.ParseTimeOfDay(text[:sign])
	west, unit := 0, 3600
	for part := range strings.SplitSeq(text[sign+1:], ":") {
		n, bad := strconv.Atoi(part)
		if bad != nil {
			return nil, pgerror.Errorf(pgerror.InvalidDatetimeFormat, "%.60q is not a valid time with time zone", text)
		}
		west, unit = west+n*unit, unit/60
	}
	if text[sign] == '+' {
		west = -west
	}
	return big.AppendUint32(big.AppendUint64(dst, uint64(clock)), uint32(west)), err
}
