// Package filesink writes a pipeline's output to files in a directory or a bucket. Each commit writes one file named by
// its txid, or one in each subdirectory that its records name (Record.Topic). Files are JSON lines, CSV or Parquet; a
// record's value is JSON for all three.
//
// A file gets its final name only when it is complete and committed, so readers never see a partial or aborted batch:
//
//	DIR/out-00000000000000000042.jsonl      a published file
//	DIR/_manifest/out/…0017.json            manifest entry 17, which lists one commit's files
//	DIR/.tridentd/p.out/…42.7.RUN.part      a staged file of txid 42, epoch 7
//	DIR/.tridentd/p.out/…0117.json          step 117 of the sink's journal
//
// The sink first stages a batch's files durably. It commits by exclusively creating the next journal step, a file that
// lists them. It then publishes the files and writes the manifest entry. Each step holds the progress and its epoch,
// and only one process can create it. A former leader that resumes therefore finds its step taken, and its files are
// never published. A claim completes a step that a crash interrupted, and removes leftover staged files.
//
// A paced sink (see sink.Pace) gets the rows of several batches at once, and names its files by their first and last txid.
//
// A directory needs a file system with atomic hard links: a local one, or NFS. A bucket must support conditional
// creation, which the first step of each run tests. Objects cannot be renamed, so the bucket copies them.
package filesink
