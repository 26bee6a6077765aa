package schemacodec

import "errors"

// Skipping is most of the work for a record of which few fields are wanted. These functions keep the position in a
// register: they take and return an index into b, and a negative result is an index into skipErrors.
const (
	skipCut = -1 - iota
	skipLong
	skipMalformed
	skipDeep
)

var skipErrors = [...]error{
	-skipCut:       errCut,
	-skipLong:      errors.New("a number is longer than 64 bits"),
	-skipMalformed: errors.New("a boolean, a length or a union branch is invalid: the record was written with another schema"),
	-skipDeep:      errDeep,
}

// longAt returns the number at p and its end.
func longAt(b []byte, p int) (n int64, end int) {
	var u uint64
	for shift := 0; p < len(b); shift += 7 {
		c := b[p]
		if shift == 63 && c > 1 {
			return 0, skipLong
		}
		u |= uint64(c&0x7f) << (shift & 63)
		p++
		if c < 0x80 {
			return int64(u>>1) ^ -int64(u&1), p
		}
	}
	return 0, skipCut
}

// advance returns the position n bytes after p.
func advance(b []byte, p int, n int64) int {
	switch {
	case p < 0:
		return p
	case n < 0:
		return skipMalformed
	case n > int64(len(b)-p):
		return skipCut
	}
	return p + int(n)
}

// endOf returns the end of the value of type t that starts at p.
func endOf(t *avroType, b []byte, p, depth int) int {
	var n int64
	if t.kind == avroUnion {
		n, p = longAt(b, p)
		if p < 0 {
			return p
		}
		if uint64(n) >= uint64(len(t.options)) {
			return skipMalformed
		}
		t, depth = t.options[n], depth+1
	}
	switch t.kind {
	case avroBool:
		if p < len(b) && b[p] > 1 {
			return skipMalformed
		}
		return advance(b, p, 1)
	case avroInt, avroLong, avroEnum:
		_, p = longAt(b, p)
	case avroFloat:
		return advance(b, p, 4)
	case avroDouble:
		return advance(b, p, 8)
	case avroFixed:
		return advance(b, p, int64(t.size))
	case avroBytes, avroString:
		n, p = longAt(b, p)
		return advance(b, p, n)
	case avroRecord:
		if depth > maxDepth {
			return skipDeep
		}
		for i := 0; i < len(t.fields) && p >= 0; i++ {
			p = endOf(t.fields[i].typ, b, p, depth+1)
		}
	case avroArray, avroMap:
		return endOfBlocks(t, b, p, depth)
	default:
	}
	return p
}

func endOfBlocks(t *avroType, b []byte, p, depth int) int {
	if depth > maxDepth {
		return skipDeep
	}
	for p >= 0 {
		var n, size int64
		n, p = longAt(b, p)
		switch {
		case n == 0:
			return p
		case n < 0:
			size, p = longAt(b, p)
			p = advance(b, p, size)
		case t.kind == avroMap || !t.of.empty:
			for ; n > 0 && p >= 0; n-- {
				if t.kind == avroMap {
					size, p = longAt(b, p)
					p = advance(b, p, size)
					if p < 0 {
						break
					}
				}
				p = endOf(t.of, b, p, depth+1)
			}
		}
	}
	return p
}
