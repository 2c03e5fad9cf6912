"""Routes to the guide's view, which the test writes to example.py."""

from django.urls import path

from .example import deposit

urlpatterns = [path("accounts/<int:account_id>/deposit", deposit)]
