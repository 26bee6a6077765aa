-- The tables that Debezium reads.
CREATE TABLE customers (
    id      bigint PRIMARY KEY,
    country text NOT NULL
);
CREATE TABLE orders (
    id          bigint PRIMARY KEY,
    customer_id bigint NOT NULL,
    amount      numeric(12, 2) NOT NULL,
    placed_at   timestamptz NOT NULL DEFAULT now(),
    note        text
);

INSERT INTO customers VALUES (1, 'NO'), (2, 'SE');
INSERT INTO orders (id, customer_id, amount) VALUES (1, 1, 12.50), (2, 1, 30), (3, 2, 7.25);

-- What the pipeline computes.
CREATE VIEW revenue_query AS
SELECT c.country, count(*) AS orders, sum(o.amount) AS total, max(o.placed_at) AS last_order,
       sum(coalesce(length(o.note), 0)) AS note_length
FROM orders o JOIN customers c ON c.id = o.customer_id
GROUP BY c.country;

-- Where it writes the result. This table can be in another database.
CREATE TABLE revenue (
    country     text PRIMARY KEY,
    orders      bigint,
    total       numeric(14, 2),
    last_order  timestamptz,
    note_length bigint
);
