"""Migrates a Django application with data in it, uses its models, and migrates back.

The argument is the connection string.
"""

import sys
import unittest
from decimal import Decimal

import django
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection
from django.db.migrations.loader import MigrationLoader
from django.db.models import Count, F, Sum
from django_mongodb_backend import transaction

settings.configure(
    DATABASES={"default": {"ENGINE": "django_mongodb_backend", "HOST": sys.argv[1], "NAME": "django"}},
    DEFAULT_AUTO_FIELD="django_mongodb_backend.fields.ObjectIdAutoField",
    INSTALLED_APPS=["django_mongodb_backend", "shop"],
)
django.setup()

from shop.models import Maker, Product  # Models need the settings.

check = unittest.TestCase()


def migrate(*target):
    call_command("migrate", "shop", *target, verbosity=0)


migrate("0001")
earlier = MigrationLoader(connection).project_state(("shop", "0001_initial")).apps
acme = earlier.get_model("shop", "Maker").objects.create(name="Acme")
for name, number in [("pen", 1), ("ink", 2**40)]:
    earlier.get_model("shop", "Article").objects.create(maker=acme, name=name, number=number, price=Decimal(len(str(number))))
migrate()
call_command("makemigrations", check=True, verbosity=0)
check.assertEqual(
    list(Product.objects.order_by("number").values_list("title", "number", "stock")), [("pen", 1, 7), ("ink", 2**40, 7)]
)

other = Maker.objects.create(name="Other")
unique = {"number": 3, "price": Decimal("2.50"), "weight": 0.5, "digest": b"\x00\xff"}
other.products.create(title="pad", **unique)
for field, value in [*unique.items(), ("title", "pad")]:
    with check.assertRaises(IntegrityError, msg=field):
        other.products.create(**{"title": "copy", field: value})
# Nulls are no duplicates, and the condition leaves out what is sold out.
other.products.create(title="pad", stock=0)
check.assertEqual(Product.objects.get(digest=b"\x00\xff").price, Decimal("2.50"))

pen = Product.objects.get(maker__name="Acme", title__istartswith="P")
Product.objects.filter(pk=pen.pk).update(stock=F("stock") - 2)
with check.assertRaises(IntegrityError), transaction.atomic():
    Product.objects.update(stock=100)
totals = Maker.objects.annotate(count=Count("products"), stock=Sum("products__stock")).order_by("name")
check.assertEqual(list(totals.values_list("name", "count", "stock")), [("Acme", 2, 12), ("Other", 2, 7)])
other.delete()
check.assertEqual(Product.objects.count(), 2)

migrate("zero")
check.assertEqual(connection.introspection.table_names(), ["django_migrations"])
