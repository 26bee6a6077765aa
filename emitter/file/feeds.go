package file

import "bytes"

// findFeeds scans data for line feeds and stores their positions in feeds. It returns the number of positions stored
// and the number of bytes scanned. It stops early if feeds is nearly full, but done is 0 only if data is empty.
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
