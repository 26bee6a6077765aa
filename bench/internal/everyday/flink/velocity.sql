CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE sink (id STRING, customer STRING, spent BIGINT)
  WITH (${SINK});
INSERT INTO sink SELECT id, customer, spent FROM (
    SELECT id, customer,
      SUM(cents) OVER (PARTITION BY customer ORDER BY `at` RANGE INTERVAL '10' MINUTE PRECEDING) AS spent
    FROM orders)
  WHERE spent > 500000 OR customer LIKE '%00';
