CREATE TABLE t (id int PRIMARY KEY, k text, i int, n numeric(6,2), f float8, b boolean, s text, d interval, j jsonb);
INSERT INTO t VALUES
  (1, 'many', 2147483647, 1.50, 0.5::float8, true, 'b', interval '1 day', jsonb '{"a": 1}'),
  (2, 'many', 2147483647, 2.25, 1.5, false, 'a', '1 mon', '[1]'),
  (3, 'many', -3, -10, 4, true, 'b', '-2 hours', 'null'),
  (4, 'many', NULL, NULL, NULL, NULL, NULL, NULL, NULL),
  (5, 'one', 7, 0.10, -2, true, '', '90 minutes', '"x"'),
  (6, 'nulls', NULL, NULL, NULL, NULL, NULL, NULL, NULL);
CREATE TYPE mood AS ENUM ('sad', 'happy');
ALTER TYPE mood ADD VALUE 'fine' BEFORE 'happy';
CREATE DOMAIN positive AS numeric(4,1) CHECK (VALUE > 0);
CREATE DOMAIN share AS positive NOT NULL CHECK (VALUE <= 1);
CREATE DOMAIN dropped AS integer CHECK (VALUE > 0) CHECK (VALUE > 5);
ALTER DOMAIN dropped DROP CONSTRAINT dropped_check1;
CREATE TABLE users (id int PRIMARY KEY, mail citext, props hstore);
INSERT INTO users VALUES
  (1, 'Ann@x', '"a"=>"1", "bb"=>NULL'), (2, 'ann@X', '"a"=>"1", "bb"=>NULL'), (3, 'Zoe@y', '"c"=>"x\"y"'), (4, 'bo@y', ''::hstore),
  (5, NULL, NULL);
