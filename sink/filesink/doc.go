// Package filesink writes a pipeline's output to files in a folder or a bucket: for each batch one file, named by its txid, or one in each
// folder that its records name (Record.Topic). Files are JSON lines, CSV or Parquet; whatever the form, a record's value is JSON.
//
// A file has its name only once it is whole and counts, so that readers never see half of a batch nor one that is taken back:
//
//	FOLDER/out-00000000000000000042.jsonl      what readers look at
//	FOLDER/_manifest/out/…0017.json            the 17th entry of its manifest: which files a batch has written
//	FOLDER/.tridentd/p.out/…42.7.RUN.part      being written, of txid 42 under epoch 7
//	FOLDER/.tridentd/p.out/…0117.json          the 117th step of the sink's journal
//
// A batch is written aside, for good; then it is decided by one step of the journal, a file that is created only if it isn't there yet and
// lists the batch's files; then they get their names, and the manifest its entry. Each step holds the progress and its epoch, so that of two
// processes only one can take the next step: a former master that wakes up finds its step taken, and what it wrote stays aside. A claim
// finishes what a crash has cut off behind a step, and removes what was left aside.
//
// With Roll, a batch's step decides hidden pieces instead of files, and a later step the files that they are joined to (ADR 0009).
//
// A folder must be on a file system with hard links that are atomic: a local one, or NFS. A bucket must refuse to create an object that is
// there, which the first step of each run puts to the test; as objects can't be renamed, it is asked to copy them.
package filesink
