from flask_login import LoginManager, current_user
from flask_sqlalchemy import SQLAlchemy

from landed import Landed

db = SQLAlchemy()
login_manager = LoginManager()
landed = Landed("shop", db, caller=lambda: current_user)
