from django.contrib import admin
from django.urls import include, path

from shop import views

urlpatterns = [
    path("", views.checkout, name="checkout"),
    path("orders/<int:order>/cancel", views.cancel),
    path("admin/", admin.site.urls),
    path("landed/", include("landed.django.urls")),  # Stripe delivers to /landed/stripe
]
