package file

import "bytes"

// findFeeds stores the positions of the line feeds in data[:done] in the first n entries of feeds. It stops early if
// feeds is nearly full. done is not 0 unless data is empty.
func findFeeds(feeds []uint32, data []byte) (n, done int) {
	n, done = findFeedsInVectors(feeds, data)
	if done > 0 {
		return n, done
	}
	for ; n < len(feeds); n++ {
		i := bytes.IndexByte(data[done:], '\n')
		if i < 0 {
			return n, len(data)
		}
		feeds[n] = uint32(done + i)
		done += i + 1
	}
	return n, done
}
