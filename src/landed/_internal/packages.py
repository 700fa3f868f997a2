"""The packages that are installed beside the application."""

import re
import sys
from functools import cache
from importlib import metadata
from pathlib import Path


def is_older_than(package: str, *version: int) -> bool:
    """Return whether a package is installed in an earlier version, without importing the package."""
    try:
        installed = metadata.version(package)
    except metadata.PackageNotFoundError:
        return False
    numbers = tuple(map(int, re.findall(r"\d+", installed)))
    return numbers < version


@cache
def is_installed(module: str) -> bool:
    """Return whether an imported module is in the standard library, or in a folder that an installer has filled."""
    path = getattr(sys.modules.get(module), "__file__", None)
    if path is None or module.partition(".")[0] in sys.stdlib_module_names:
        return module != "__main__"
    depth = module.count(".") + (Path(path).stem == "__init__")
    return any(any(folder.glob("*.dist-info")) for folder in Path(path).parents[depth : depth + 1])
