CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (window_start TIMESTAMP(3), product STRING, orders BIGINT, cents BIGINT)
  WITH (${SINK});
INSERT INTO sink SELECT window_start, product, COUNT(*), SUM(cents)
  FROM TABLE(HOP(TABLE orders, DESCRIPTOR(`at`), INTERVAL '1' MINUTE, INTERVAL '1' HOUR))
  GROUP BY window_start, window_end, product HAVING COUNT(*) > 420 OR product LIKE 'sku-7%';
