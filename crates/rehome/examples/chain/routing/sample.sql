-- Sample rows for the routing example. The names are those of site.toml.

INSERT INTO customers VALUES
  ('acme', 2, 50000000, 100000, 0),
  ('bank', 30, 50000000, 2000000, 90);

INSERT INTO trunks (name, host, plus, takes_rn) VALUES
  ('cheap', 'cheap.example', '00', 0),
  ('solid', 'solid.example', '+', 1),
  ('world', 'world.example', '+', 1);

INSERT INTO rates VALUES
  ('+49', 'cheap', 4000, 70),
  ('+49', 'solid', 6000, 95),
  ('+4917', 'cheap', 30000, 60),
  ('+4917', 'solid', 20000, 95),
  ('+49900', 'cheap', 1500000, 70),
  ('+49900', 'solid', 1500000, 95),
  ('+49900', 'world', 1900000, 90),
  ('+', 'world', 90000, 90);

INSERT INTO header_rules VALUES
  ('cheap', 'X-Account', '4711-{customer}'),
  ('cheap', 'Subject', NULL),
  ('solid', 'P-Charge-Info', '<sip:+4930123450@solid.example>');

-- A number of Berlin that has moved to a mobile network.
INSERT INTO ported VALUES ('+493012345678', '+491700000');
