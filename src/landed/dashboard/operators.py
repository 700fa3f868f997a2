"""The result of an ``auth`` function that grants access to the dashboard."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import get_args

from landed.base.annotations import is_instance_of, resolve_annotation, signature_of
from landed.base.errors import ConfigurationError


@dataclass(frozen=True, slots=True)
class Operator:
    """A user who may open the dashboard, which shows the work of all tenants.

    Return it from the ``auth`` function after you have checked the login. Any other result denies access.

    Attributes:
        name: Identifies the user in the audit log, such as an email address.
        read_only: The user can search and read, as support staff need to. Every action, and every request
            for a payload, gets a 403. Keys stay visible, and of an error only its type and place. It is a keyword argument.

    Raises:
        ValueError: ``name`` is blank or is not a string.
    """

    name: str
    read_only: bool = field(default=False, kw_only=True)

    def __post_init__(self) -> None:
        name: object = self.name
        if not (isinstance(name, str) and name.strip()):
            raise ValueError(
                f"An operator's name must be a string that is not blank, but it is {self.name!r}. "
                "Return Operator(user.email) to grant access, or None to deny it."
            )


def check_auth(auth: Callable[..., object] | None) -> None:
    """Raise ``ConfigurationError`` if the dashboard's ``auth`` would skip the check of a login.

    With ``Depends``, the request would be passed in place of the first dependency.
    """
    if auth is None:
        return
    markers = []
    for parameter in signature_of(auth).parameters.values():
        markers.append(parameter.default)
        with suppress(NameError, TypeError):  # an annotation that only a type checker can resolve
            markers += get_args(resolve_annotation(auth, parameter.annotation, include_extras=True))
    if any(is_instance_of(marker, "fastapi", "Depends") for marker in markers):
        raise ConfigurationError(
            f"auth={getattr(auth, '__name__', auth)} uses Depends, but the dashboard calls it with only "
            "the request. Pass a function such as `def staff(request: Request) -> Operator | None`, "
            "which opens its own session."
        )
