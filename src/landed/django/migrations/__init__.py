"""Django migrations that create the tables of Landed."""
