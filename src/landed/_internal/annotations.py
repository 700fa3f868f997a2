"""Reading of annotations that may name types which only a type checker imports.

Python 3.14 evaluates annotations lazily, so such names need no quotes there, and reading the
annotations in the usual way raises ``NameError``.
"""

import inspect
import sys
from collections.abc import Callable
from typing import Any

if sys.version_info >= (3, 14):
    from annotationlib import Format, ForwardRef, get_annotations

    def annotations_of(owner: Any) -> dict[str, Any]:
        """Return the annotations of a function or class. Undefined names stay forward references."""
        return {
            name: value.__forward_arg__ if isinstance(value, ForwardRef) else value
            for name, value in get_annotations(owner, format=Format.FORWARDREF).items()
        }

    def signature_of(function: Callable[..., Any]) -> inspect.Signature:
        """Return a function's signature. Undefined names stay forward references."""
        return inspect.signature(function, annotation_format=Format.FORWARDREF)

else:
    annotations_of = inspect.get_annotations
    signature_of = inspect.signature


def is_instance_of(value: object, package: str, name: str) -> bool:
    """Return whether ``value`` is an instance of an optional package's class, without importing the package."""
    return any(
        base.__name__ == name and base.__module__.partition(".")[0] == package
        for base in type(value).__mro__
    )
