CREATE TABLE orders (id STRING, customer STRING, product STRING, cents BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
    pt AS PROCTIME(), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}orders');
CREATE TABLE payments (order_id STRING, `at` TIMESTAMP_LTZ(3), WATERMARK FOR `at` AS `at` - INTERVAL '1' MINUTE)
  WITH (${SOURCE}, 'topic' = '${TOPICS}payments');
CREATE TABLE sink (id STRING, customer STRING, cents BIGINT)
  WITH (${SINK});
INSERT INTO sink SELECT o.id, o.customer, o.cents FROM orders o
  LEFT JOIN payments p ON p.order_id = o.id AND p.`at` BETWEEN o.`at` AND o.`at` + INTERVAL '30' MINUTE
  WHERE p.order_id IS NULL;
