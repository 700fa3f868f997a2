"""A Flask shop with an idempotent API and form, a Stripe webhook, a job and an effect."""

import os

from flask import Flask
from flask_login import current_user
from sqlalchemy.event import listen

from landed import Operator
from landed.flask import init_app
from shop.charges import charges
from shop.extensions import db, landed, login_manager
from shop.views import orders


def create_app(**config):
    app = Flask(__name__)
    app.config["SQLALCHEMY_DATABASE_URI"] = os.environ.get("DATABASE_URL", "sqlite:///shop.sqlite")
    app.config["SECRET_KEY"] = os.environ.get("SECRET_KEY", "development only")
    app.config.update(config)
    db.init_app(app)
    login_manager.init_app(app)
    init_app(landed, app, auth=staff)  # after db.init_app
    app.register_blueprint(orders)
    app.register_blueprint(charges)
    with app.app_context():
        if db.engine.name == "sqlite":
            listen(db.engine, "connect", lambda conn, _: conn.execute("PRAGMA journal_mode=WAL"))
        db.create_all()  # or Flask-Migrate
    return app


def staff():
    """Return the operator, if the user may open the dashboard."""
    if current_user.is_authenticated and current_user.is_staff:
        return Operator(current_user.email)
    return None
