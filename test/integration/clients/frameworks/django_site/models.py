"""The model of the guide's example for Django."""

from django.db import models


class Account(models.Model):
    balance = models.IntegerField()

    class Meta:
        db_table = "accounts"
