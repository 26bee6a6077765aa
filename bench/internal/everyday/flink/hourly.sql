CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (window_start TIMESTAMP(3), region STRING, cents BIGINT)
  WITH (${SINK});
CREATE TEMPORARY VIEW firsts AS SELECT side_text(customer) AS region, cents, `at`
  FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY id ORDER BY pt) AS n FROM orders) WHERE n = 1;
INSERT INTO sink SELECT window_start, region, SUM(cents)
  FROM TABLE(TUMBLE(TABLE firsts, DESCRIPTOR(`at`), INTERVAL '10' MINUTE))
  GROUP BY window_start, window_end, region;
