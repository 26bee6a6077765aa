package enc

// AppendList appends the length of a list and its elements.
func AppendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = AppendUvarint(b, uint64(len(list)))
	for _, v := range list {
		b = appendOne(b, v)
	}
	return b
}

// ReadList reads what AppendList wrote, if each element takes at least a byte. An empty list is nil.
func ReadList[T any](r *Reader, readOne func(*Reader) T) (list []T) {
	for n := r.Count(1); n > 0 && r.Err() == nil; n-- {
		list = append(list, readOne(r))
	}
	return list
}
