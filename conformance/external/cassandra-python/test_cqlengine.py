"""The driver's object mapper with its default settings, against the server that run.mjs starts."""
import datetime
import decimal
import json
import os
import unittest
import uuid

from cassandra.auth import PlainTextAuthProvider
from cassandra.cqlengine import columns, connection, functions, management, models, query, usertype

KEYSPACE = "mapped"


class Address(usertype.UserType):
    street = columns.Text()
    number = columns.Integer()


class Person(models.Model):
    id = columns.UUID(primary_key=True, default=uuid.uuid4)
    name = columns.Text(index=True)
    born = columns.DateTime()
    balance = columns.Decimal()
    home = columns.UserDefinedType(Address)
    place = columns.Tuple(columns.Double, columns.Double)
    scores = columns.List(columns.Integer)
    tags = columns.Set(columns.Text)
    phones = columns.Map(columns.Text, columns.Text)


class Reading(models.Model):
    __options__ = {"comment": "by sensor"}
    sensor = columns.Text(partition_key=True)
    n = columns.Integer(primary_key=True, clustering_order="DESC")
    unit = columns.Text(static=True)
    value = columns.Double()


class Hits(models.Model):
    page = columns.Text(primary_key=True)
    total = columns.Counter()


def setUpModule():
    settings = json.loads(os.environ["CASSANDRA_SETTINGS"])
    host, port = settings["contactPoint"].rsplit(":", 1)
    auth = PlainTextAuthProvider(settings["username"], settings["password"])
    connection.setup([host], KEYSPACE, port=int(port), auth_provider=auth)
    unittest.addModuleCleanup(connection.get_cluster().shutdown)
    management.create_keyspace_simple(KEYSPACE, 1)
    # The second round compares each model with the schema that the server reports.
    for model in [Person, Reading, Hits] * 2:
        management.sync_table(model)


class MapperTest(unittest.TestCase):
    def test_an_instance_is_saved_changed_and_deleted(self):
        person = Person.create(
            name="Ada", born=datetime.datetime(1815, 12, 10), balance=decimal.Decimal("1.50"), place=(51.5, 0.1),
            home=Address(street="Square", number=12), scores=[2], tags={"a"}, phones={"home": "1"})
        person.update(scores=[1, 2, 3], tags={"b"}, phones={"work": "2"}, balance=None)
        self.assertEqual(dict(Person.get(name="Ada")), dict(person))
        person.delete()
        self.assertRaises(Person.DoesNotExist, Person.get, id=person.id)

    def test_blind_updates_of_collections(self):
        person = Person.create(scores=[2], tags={"a"}, phones={"home": "1"})
        rows = Person.objects(id=person.id)
        rows.update(scores__append=[3], tags__add={"b"}, phones__update={"work": "2"})
        rows.update(scores__prepend=[1], tags__remove={"a"}, phones__remove={"home"})
        found = rows.get()
        self.assertEqual((found.scores, found.tags, found.phones), ([1, 2, 3], {"b"}, {"work": "2"}))

    def test_conditions_and_expiry(self):
        person = Person.ttl(1000).if_not_exists().create(name="Bob")
        self.assertRaises(query.LWTException, Person.if_not_exists().create, id=person.id)
        self.assertRaises(query.LWTException, person.iff(name="Eve").update, name="Mallory")
        [row] = connection.execute(f"SELECT ttl(name) AS left FROM {KEYSPACE}.person WHERE id = {person.id}")
        self.assertTrue(0 < row["left"] <= 1000)
        Person.objects(id=person.id).iff(name="Bob").update(name="Rob")
        self.assertEqual(Person.get(id=person.id).name, "Rob")

    def test_batches_slices_and_pages(self):
        with query.BatchQuery() as batch:
            for n in range(30):
                Reading.batch(batch).create(sensor=f"s{n % 2}", n=n, unit="K", value=n / 2)
        even = Reading.objects(sensor="s0")
        self.assertEqual([row.n for row in even.filter(n__gt=22)], [28, 26, 24])
        self.assertEqual([(row.n, row.unit) for row in even.order_by("n").limit(2)], [(0, "K"), (2, "K")])
        self.assertEqual(len(list(Reading.objects.fetch_size(7))), 30)
        self.assertEqual(Reading.objects(sensor__in=["s0", "s1"], n__lt=4).count(), 4)
        self.assertEqual(Reading.objects(value=1.5).allow_filtering().get().n, 3)
        first, second = [row.sensor for row in Reading.objects.distinct()]
        self.assertEqual(Reading.objects(pk__token__gt=functions.Token(first)).first().sensor, second)

    def test_counters(self):
        for _ in range(3):
            Hits.objects(page="home").update(total=2)
        self.assertEqual(Hits.get(page="home").total, 6)

    def test_a_changed_model_alters_its_table(self):
        class Before(models.Model):
            __table_name__ = "changing"
            k = columns.Integer(primary_key=True)

        class After(Before):
            __table_name__ = "changing"
            __options__ = {"default_time_to_live": 500}
            added = columns.Text(index=True)

        management.sync_table(Before)
        management.sync_table(After)
        After.create(k=1, added="x")
        self.assertEqual(After.get(added="x").k, 1)
        tables = connection.get_cluster().metadata.keyspaces[KEYSPACE].tables
        self.assertEqual(tables["changing"].options["default_time_to_live"], 500)
        management.drop_table(After)
        self.assertNotIn("changing", connection.get_cluster().metadata.keyspaces[KEYSPACE].tables)


if __name__ == "__main__":
    unittest.main()
