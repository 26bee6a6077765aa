-- There are customers without orders, orders without a customer, nulls and ties. The tags have duplicates.
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, city text);
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int, items text[]);
CREATE TABLE tags (id int, tag text);
CREATE TABLE nothing (id int);
INSERT INTO customers VALUES (1, 'Ann', 'Oslo'), (2, 'Bo', 'Oslo'), (3, 'Cy', 'Rome'), (4, 'Di', NULL);
INSERT INTO orders VALUES
  (10, 1, 5, ARRAY['pen', 'ink']), (11, 1, 20, '{}'), (12, 1, 20, NULL), (13, 2, NULL, '{pen}'), (14, NULL, 7, '{cup}'),
  (15, 9, 1, NULL);
INSERT INTO tags VALUES (1, 'new'), (1, 'new'), (2, 'vip'), (NULL, 'lost'), (5, NULL);
