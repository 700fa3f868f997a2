import secrets
from datetime import timedelta

import click
from flask import Blueprint, redirect, render_template, request, url_for
from flask_login import current_user, login_required

from shop.extensions import db, landed, login_manager
from shop.models import Order, User
from shop.payments import expire

orders = Blueprint("orders", __name__, cli_group=None)


@login_manager.request_loader
def load_user(request):
    """Accept the token as a bearer token, or as the password of a browser's login dialog."""
    credentials = request.authorization
    token = credentials and (credentials.token or credentials.password)
    return db.session.scalar(db.select(User).filter_by(token=token)) if token else None


@login_manager.unauthorized_handler
def ask_for_token():
    return "Log in with your token as the password.", 401, {"WWW-Authenticate": "Basic"}


def create_order(item):
    order = Order(user_id=current_user.id, item=item)
    db.session.add(order)
    db.session.flush()
    expire.options(after=timedelta(minutes=30)).later(db.session, order.id)
    db.session.commit()
    return order


@orders.post("/api/orders")
@login_required
@landed.once  # clients send an Idempotency-Key header
def place():
    return {"id": create_order(request.json["item"]).id}, 201


@orders.route("/", methods=["GET", "POST"])
@login_required
@landed.once  # the form has a hidden key; add your CSRF protection as usual
def checkout():
    if item := request.form.get("item", "").strip():
        create_order(item)
        return redirect(url_for(".checkout"))
    placed = db.session.scalars(db.select(Order).filter_by(user_id=current_user.id))
    is_invalid = request.method == "POST"  # the page has a new key, for the corrected form
    page = render_template("checkout.html", orders=placed, is_invalid=is_invalid)
    return page, 422 if is_invalid else 200


@orders.cli.command("add-user")
@click.argument("email")
@click.option("--staff", is_flag=True)
def add_user(email, staff):
    """Create a user, and print their token."""
    db.session.add(user := User(email=email, token=secrets.token_hex(16), is_staff=staff))
    db.session.commit()
    click.echo(user.token)
