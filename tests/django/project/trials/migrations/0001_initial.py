from django.db import migrations, models


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Order",
            [
                ("id", models.AutoField(primary_key=True)),
                ("state", models.CharField(max_length=20, default="new")),
            ],
        ),
        migrations.CreateModel(
            "Entry",
            [
                ("id", models.AutoField(primary_key=True)),
                ("order", models.ForeignKey("trials.Order", models.CASCADE)),
                ("what", models.CharField(max_length=40)),
            ],
        ),
    )
