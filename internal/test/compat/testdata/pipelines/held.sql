-- A sink that is held while an order has the quantity 0.
SET on_bad_record = 'fail_view';
SET ledger.retention.age = '0s';

CREATE TABLE orders (id bigint PRIMARY KEY, quantity integer, gone boolean)
  WITH (connector = 'file', paths = 'in/orders.jsonl', format = 'json', remove = 'gone');

CREATE TABLE shares WITH (connector = 'sqlite', path = 'out.db', table = 'shares', key = 'id') AS
  SELECT id, 100 / quantity AS percent FROM orders;
