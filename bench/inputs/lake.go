package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

const files = 16

// writeFiles writes the orders as JSON Lines and, with a pipeline, to an Iceberg table. It returns the directories of the
// JSON files, of the catalog, and of the table's Parquet files.
func (b *bench) writeFiles() (jsonDir, catalog, parquetDir string, err error) {
	dir, err := os.MkdirTemp(b.dir, "files-")
	if err != nil {
		return "", "", "", err
	}
	jsonDir = filepath.Join(dir, "json")
	catalog = filepath.Join(dir, "lake")
	err = os.Mkdir(jsonDir, 0o700)
	for i := 0; i < files && err == nil; i++ {
		var text []byte
		for id := i * b.records / files; id < (i+1)*b.records/files; id++ {
			text = appendOrder(text, id)
		}
		err = os.WriteFile(filepath.Join(jsonDir, fmt.Sprintf("orders-%02d.jsonl", i)), text, 0o600)
	}
	if err != nil {
		return "", "", "", err
	}
	p, err := b.newPipeline(fileOptions(jsonDir, "json"), "CREATE TABLE lake WITH (connector = 'iceberg', catalog = '"+catalog+
		"', table = 'shop.orders', create_table = true) AS SELECT * FROM orders;")
	if err == nil {
		_, err = p.drain()
	}
	if err != nil {
		return "", "", "", err
	}
	dataDirs, _ := filepath.Glob(filepath.Join(catalog, "shop", "orders-*", "data")) // the pattern is valid
	if len(dataDirs) != 1 {
		return "", "", "", errors.New("the table has no directory of data files")
	}
	return jsonDir, catalog, dataDirs[0], nil
}

func fileOptions(path, format string) string {
	return "connector = 'file', ignore_table_log = true, paths = '" + path + "', format = '" + format + "'"
}

func (b *bench) iceberg() error {
	_, catalog, parquetDir, err := b.writeFiles()
	if err != nil {
		return err
	}
	table := b.backlog("connector = 'iceberg', catalog = '" + catalog + "', table = 'shop.orders'")
	return b.compare("iceberg", "CPU s", table, b.backlog(fileOptions(parquetDir, "parquet")))
}

func (b *bench) bucket() error {
	jsonDir, _, parquetDir, err := b.writeFiles()
	if err != nil {
		return err
	}
	endpoint, stop, err := b.startServer("seaweedfs")
	defer stop()
	if err := errors.Join(err, os.Setenv("AWS_ACCESS_KEY_ID", "tridentd"), os.Setenv("AWS_SECRET_ACCESS_KEY", "tridentd")); err != nil {
		return err
	}
	for _, c := range []struct{ format, dir string }{{"json", jsonDir}, {"parquet", parquetDir}} {
		url := "s3://bench/" + c.format + "/?region=eu-west-1&use_path_style=true&endpoint=" + endpoint
		if err := b.upload(c.dir, url); err != nil {
			return err
		}
		err := b.compare("bucket, "+c.format, "CPU s", b.backlog(fileOptions(url, c.format)), b.backlog(fileOptions(c.dir, c.format)))
		if err != nil {
			return err
		}
	}
	return nil
}

// upload copies the files of a directory to a bucket, which SeaweedFS creates with its first object.
func (b *bench) upload(dir, url string) error {
	to, prefix, err := bucket.Open(bucketport.With(b.ctx, bucketport.Options{Unchecked: true}), url)
	if err != nil {
		return err
	}
	defer to.Close() //nolint:errcheck // each upload is complete
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err == nil {
			err = to.Create(b.ctx, prefix+"/"+entry.Name(), bytes.NewReader(content))
		}
		if err != nil {
			return err
		}
	}
	return err
}
