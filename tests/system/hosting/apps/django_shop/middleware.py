from django.contrib.auth.models import User


def log_in_as_staff(get_response):
    def middleware(request):
        request.user = User(username="ann", is_staff=True, is_superuser=True)
        return get_response(request)

    return middleware
