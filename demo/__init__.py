"""``python -m demo``: a log server, two replicas, a balancer that can lose answers, and a page."""
