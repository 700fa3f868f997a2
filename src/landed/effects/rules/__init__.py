"""Pure rules: contracts, the outcome table and the state machine. They do no I/O."""
