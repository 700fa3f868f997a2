"""What an application registers: its functions, their signatures and limits, and its hooks."""
