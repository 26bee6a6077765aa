package codec

import "github.com/tridentd/tridentd/internal/format/csvscan"

// contentOf is implemented by the decoders that tell a file source what to expect, so that it can detect the layout of
// JSON, and the header line and the decimal mark of CSV.
type contentOf interface {
	Content() (json bool, columns, numbers []string)
}

func (d *jsonDecoder[T]) Content() (json bool, columns, numbers []string) { return true, nil, nil }

func (d *csvDecoder[T]) Content() (json bool, columns, numbers []string) {
	for i, kind := range d.kinds {
		name := d.str.names[i]
		columns = append(columns, name)
		if kind == csvscan.Integer || kind == csvscan.Real {
			numbers = append(numbers, name)
		}
	}
	return false, columns, numbers
}

func (n nullable[T]) Content() (json bool, columns, numbers []string) {
	if of, ok := n.of.(contentOf); ok {
		return of.Content()
	}
	return false, nil, nil
}
