from flask_login import LoginManager, current_user
from flask_sqlalchemy import SQLAlchemy

from landed import Landed

db = SQLAlchemy()
login_manager = LoginManager()


def get_caller():
    return ("user", current_user.id) if current_user.is_authenticated else None


landed = Landed("shop", db, caller=get_caller)
