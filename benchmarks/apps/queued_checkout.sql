-- What queued_checkout.py adds to schema.sql. The other hand-written versions keep their smaller rows.
ALTER TABLE events ADD due timestamptz, ADD is_handled bool NOT NULL DEFAULT false;
CREATE INDEX ON events (due) WHERE due IS NOT NULL;
ALTER TABLE outbox ADD state text NOT NULL DEFAULT 'pending';
CREATE TABLE attempts (
    id bigint,
    number int,
    started timestamptz DEFAULT now(),
    outcome text,
    PRIMARY KEY (id, number)
);
