"""One call of an application's effect, lookup or tombstone function, and the client that it gets."""
