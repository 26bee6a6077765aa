CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (customer STRING, began TIMESTAMP(3), orders BIGINT, cents BIGINT)
  WITH (${SINK});
-- Flink also merges rows that are exactly one gap apart, so its gap is a millisecond shorter than ours.
INSERT INTO sink SELECT customer, window_start, COUNT(*), SUM(cents)
  FROM TABLE(SESSION(TABLE orders PARTITION BY customer, DESCRIPTOR(`at`), INTERVAL '9:59.999' MINUTE TO SECOND))
  GROUP BY customer, window_start, window_end;
