CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (id STRING, cents BIGINT, region STRING)
  WITH (${SINK});
INSERT INTO sink SELECT id, cents, side_text(customer) FROM orders;
