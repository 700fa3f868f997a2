"""What the log and its projections need on PostgreSQL beyond ``landed.db``: URLs and their own tables."""
