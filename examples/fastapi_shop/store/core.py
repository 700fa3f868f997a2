from landed import Landed
from store.auth import current_user
from store.database import SessionLocal

landed = Landed("shop", SessionLocal, caller=current_user)
