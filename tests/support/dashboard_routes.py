"""The dashboard's routes, read from its source."""

import ast
import inspect

from landed.dashboard import Dashboard


def list_routes():
    """Yield each route in the dashboard's ``match`` statements, with ``{*}`` for a parameter."""
    for method in ast.parse(inspect.getsource(Dashboard)).body[0].body:
        for node in ast.walk(method):
            if isinstance(node, ast.MatchSequence):
                parts = (
                    part.value.value if isinstance(part, ast.MatchValue) else "{*}"
                    for part in node.patterns
                )
                yield f"{method.name.strip('_').upper()} {'/'.join(parts)}"
