// Package httpsink sends a pipeline's results to an HTTP service, with several records in each request or with one.
//
// A request has up to 1,000 records at first, and more as long as the service answers within about a second.
//
// Delivery is at least once, because the service does not store the sink's progress. If the process dies between
// sending a request and committing its batch, the request may be resent, with the same Idempotency-Key and body. A
// service that deduplicates by that key gets each record once. Batches are sent sequentially, so it needs to remember
// only the keys that it has accepted for the last batch.
//
// A request that the service refuses for its size or its records is halved. The key of each half names its first and
// last record. A record that is refused alone follows the pipeline's policy for bad records. A request that times
// out is repeated unchanged.
package httpsink
