from django.db import models
from django_mongodb_backend.indexes import SearchIndex


class Maker(models.Model):
    name = models.CharField(max_length=50, unique=True)


class Product(models.Model):
    maker = models.ForeignKey(Maker, models.CASCADE, related_name="products")
    title = models.CharField(max_length=50, db_index=True)
    number = models.BigIntegerField(unique=True, null=True)
    price = models.DecimalField(max_digits=8, decimal_places=2, unique=True, null=True)
    weight = models.FloatField(unique=True, null=True)
    digest = models.BinaryField(unique=True, null=True)
    stock = models.IntegerField(default=7)

    class Meta:
        indexes = [SearchIndex(fields=["title"], name="by_words")]
        constraints = [
            models.UniqueConstraint(fields=["maker", "title"], condition=models.Q(stock__gt=0), name="one_in_stock")
        ]
