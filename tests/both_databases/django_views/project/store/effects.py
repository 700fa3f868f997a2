from landed import Landed
from store.models import Row

landed = Landed("store", caller=lambda request: getattr(request, "auth", None) or request.user)


@landed.job
def restock(name: str):
    Row.objects.create(name=name)
