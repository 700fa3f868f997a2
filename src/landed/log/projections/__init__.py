"""Projections, which store aggregate states and recent command results atomically."""
