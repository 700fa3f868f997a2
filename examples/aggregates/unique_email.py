"""Accounts whose email addresses are unique.    landed dev unique_email:app"""

from collections.abc import Mapping

from fastapi import FastAPI

from landed import Key, Landed, Rejected
from landed.aggregates import Event, Loaded, Store, Value
from landed.fastapi import install

app = FastAPI()
landed = Landed("accounts", caller="anonymous")
install(landed, app)
store = Store(landed, "sqlite:///accounts.sqlite")


class Account(Value):
    email: str | None = None


class EmailChanged(Event, name="email-changed"):
    email: str | None


def evolve_account(account: Account, event: EmailChanged) -> Account:
    return Account(event.email)


def open_account(account: Account) -> list[EmailChanged]:
    return [EmailChanged(None)]


accounts = store.aggregate("account", Account(), evolve_account)


@app.put("/accounts/{id}")
async def put_account(id: str, key: Key = landed.idempotency_key()) -> Loaded[Account]:
    return await store.execute(accounts[id].new(), open_account, key=key)  # 409 if the id is in use


@app.post("/accounts")
async def post_account(key: Key = landed.idempotency_key()) -> Loaded[Account]:
    return await store.execute(accounts[store.new_id(key)], open_account, key=key)


class Claim(Value):
    account: str | None = None


class Assigned(Event, name="assigned"):
    account: str | None


def evolve_claim(claim: Claim, event: Assigned) -> Claim:
    return Claim(event.account)


def change_email(account: Account, claims: Mapping[str, Claim], id: str, email: str):
    if claims[email].account not in (None, id):
        raise Rejected("email_taken")
    assigned = {address: [Assigned(id if address == email else None)] for address in claims}
    return [EmailChanged(email)], assigned  # the old address is free again


emails = store.aggregate("email", Claim(), evolve_claim)


@app.post("/accounts/{id}/email")
async def post_email(id: str, email: str, key: Key = landed.idempotency_key()) -> Loaded[Account]:
    email = email.strip().lower()

    def old_and_new(account: Account) -> list[str]:
        return [account.email or email, email]

    account, _ = await store.execute(
        (accounts[id].existing(), emails.related(old_and_new)), change_email, id, email, key=key
    )
    return account
