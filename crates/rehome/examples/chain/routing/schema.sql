-- The tables of the routing example, for SQLite and PostgreSQL alike.
-- Money is in whole units of your choice, such as millionths of a euro.

CREATE TABLE customers (
  name text PRIMARY KEY,          -- of a [[peer]], or `name@domain` of a user who logs in
  calls_max integer NOT NULL,     -- calls at once
  credit bigint NOT NULL,         -- no call begins at 0 or below
  cost_max bigint NOT NULL,       -- of a minute; dearer routes are not used
  quality_min integer NOT NULL    -- worse routes are not used
);

CREATE TABLE trunks (
  name text PRIMARY KEY,          -- of a [[trunk]] or of [[next_hops]]
  host text NOT NULL,             -- in the Request-URI
  plus text NOT NULL,             -- what the trunk wants in the place of the number's +
  takes_rn integer NOT NULL CHECK (takes_rn = 0 OR takes_rn = 1 AND plus = '+'),
  enabled integer NOT NULL DEFAULT 1
);

CREATE TABLE rates (
  prefix text NOT NULL,           -- with +; for each trunk, the longest that fits counts
  trunk text NOT NULL REFERENCES trunks,
  cost bigint NOT NULL CHECK (cost >= 0),  -- of a minute
  quality integer NOT NULL,       -- higher is better, such as the percentage of answered calls
  PRIMARY KEY (prefix, trunk)
);

CREATE TABLE header_rules (
  trunk text NOT NULL REFERENCES trunks,
  header text NOT NULL,
  value text,                     -- NULL removes the header; {customer} is the customer's name
  PRIMARY KEY (trunk, header)
);

CREATE TABLE ported (
  number text PRIMARY KEY,
  rn text NOT NULL                -- the routing number of the network that has the number now
);

-- The application writes this table.
CREATE TABLE calls (
  id text PRIMARY KEY,
  customer text NOT NULL,
  number text NOT NULL,
  held_until bigint NOT NULL,     -- it counts for calls_max until this Unix time; 0 after its end
  trunk text,                     -- the one that answered
  seconds bigint,
  cost bigint
);
CREATE INDEX calls_held ON calls (customer, held_until);
