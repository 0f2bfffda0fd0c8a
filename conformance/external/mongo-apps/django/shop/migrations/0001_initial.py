from django.db import migrations, models
from django_mongodb_backend.fields import ObjectIdAutoField


def key():
    return ("id", ObjectIdAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID"))


class Migration(migrations.Migration):
    initial = True
    operations = [
        migrations.CreateModel("Maker", [key(), ("name", models.CharField(max_length=50, unique=True))]),
        migrations.CreateModel(
            "Article",
            [
                key(),
                ("maker", models.ForeignKey("shop.Maker", models.CASCADE, related_name="products")),
                ("name", models.CharField(max_length=50, db_index=True)),
                ("number", models.BigIntegerField(unique=True, null=True)),
                ("price", models.DecimalField(max_digits=8, decimal_places=2, null=True)),
            ],
        ),
    ]
