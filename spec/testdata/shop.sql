CREATE TABLE orders (customer text, amount numeric(12,2))
  WITH (connector = 'file', paths = 'orders.csv', format = 'csv');

CREATE MATERIALIZED VIEW revenue AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
