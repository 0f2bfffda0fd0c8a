from django.db import migrations, models
from django_mongodb_backend.indexes import SearchIndex


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.RenameModel("Article", "Product"),
        migrations.RenameField("Product", "name", "title"),
        migrations.AlterField(
            "Product", "price", models.DecimalField(max_digits=8, decimal_places=2, unique=True, null=True)
        ),
        migrations.AddField("Product", "weight", models.FloatField(unique=True, null=True)),
        migrations.AddField("Product", "digest", models.BinaryField(unique=True, null=True)),
        migrations.AddField("Product", "stock", models.IntegerField(default=7)),
        migrations.AddIndex("Product", SearchIndex(fields=["title"], name="by_words")),
        migrations.AddConstraint(
            "Product",
            models.UniqueConstraint(fields=["maker", "title"], condition=models.Q(stock__gt=0), name="one_in_stock"),
        ),
    ]
