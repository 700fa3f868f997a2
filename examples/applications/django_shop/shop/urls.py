from django.contrib import admin
from django.urls import include, path

from shop import charges, views

urlpatterns = [
    path("", views.checkout, name="checkout"),
    path("orders/<int:order>/cancel", views.cancel),
    path("orders/<int:order>/pay", charges.pay),
    path("admin/", admin.site.urls),
    path("landed/", include("landed.django.urls")),  # Stripe delivers to /landed/stripe
]
