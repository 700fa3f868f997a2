from importlib import import_module

from landed import Landed

landed = Landed("shop")


@landed.job(atomic=False, retry_on=ConnectionError, backoff=0)
def send_mail(state: str):
    import_module("shop.tasks").work(state)
