// Package paymentspb has generated Protobuf messages for tests.
package paymentspb

//go:generate protoc --go_out=paths=source_relative:. payments.proto
