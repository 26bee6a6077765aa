// Package watermark derives the watermark of each source from the event times of its partitions.
package watermark
