-- The applications' own tables. Each library creates its tables itself.
CREATE TABLE results (key bigint);
CREATE TABLE finished (key bigint PRIMARY KEY);
CREATE TABLE orders (id serial PRIMARY KEY, email text NOT NULL, state text NOT NULL);

-- For the hand-written versions.
CREATE TABLE keys (caller text, key text, hash bytea, response text, PRIMARY KEY (caller, key));
CREATE TABLE events (id text PRIMARY KEY, body bytea);
CREATE TABLE outbox (
    id bigserial PRIMARY KEY,
    kind text,
    order_id int,
    email text,
    response text,
    due timestamptz DEFAULT now(),
    UNIQUE (kind, order_id)
);
CREATE INDEX ON outbox (due) WHERE due IS NOT NULL;
