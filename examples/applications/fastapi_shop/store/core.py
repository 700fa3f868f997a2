from typing import Annotated

from fastapi import Depends

from landed import Landed
from store.auth import current_user
from store.database import SessionLocal, User


def get_caller(user: Annotated[User, Depends(current_user)]) -> tuple[str, int]:
    return ("user", user.id)


landed = Landed("shop", SessionLocal, caller=get_caller)
