CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (id STRING, customer STRING, gross DECIMAL(22,2), channel STRING, `at` TIMESTAMP_LTZ(3))
  WITH (${SINK});
INSERT INTO sink SELECT id, customer, cents * 1.25, UPPER(channel), `at` FROM orders WHERE cents >= 5000;
