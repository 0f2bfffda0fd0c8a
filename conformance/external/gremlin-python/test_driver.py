"""gremlinpython with its default settings. GREMLIN_URL, GREMLIN_USER and GREMLIN_KEY name the graph."""
import os
import unittest
from datetime import datetime, timedelta, timezone

from gremlin_python.driver import serializer
from gremlin_python.driver.client import Client
from gremlin_python.driver.driver_remote_connection import DriverRemoteConnection
from gremlin_python.driver.protocol import GremlinServerError
from gremlin_python.process.anonymous_traversal import traversal
from gremlin_python.process.graph_traversal import __
from gremlin_python.process.traversal import CardinalityValue, Direction, Merge, P, T
from gremlin_python.statics import BigDecimal, long

URL = os.environ["GREMLIN_URL"]
SIGN_IN = {"username": os.environ["GREMLIN_USER"], "password": os.environ["GREMLIN_KEY"]}


class DefaultSettings(unittest.TestCase):
    settings = {}
    unscaled = 1234567890123456789012

    def setUp(self):
        connection = DriverRemoteConnection(URL, "g", **SIGN_IN, **self.settings)
        self.addCleanup(connection.close)
        self.g = g = traversal().with_(connection)
        g.V().drop().iterate()
        for name, n in [("a", 1), ("b", 3)]:
            g.add_v("person").property(T.id, name).property("pk", name).property("n", n).iterate()
        g.merge_e({T.label: "knows", Direction.from_: "a", Direction.to: "b"}).iterate()

    def test_values_keep_their_types(self):
        for value in [1, long(5), 2.0, long(2**62 + 1), "é", True, [1, 2.0], timedelta(hours=5, microseconds=5)]:
            found = self.g.V("a").property("v", value).values("v").next()
            self.assertEqual((found, isinstance(found, float)), (value, isinstance(value, float)))
        mean = self.g.V().values("n").mean().next()
        self.assertEqual((mean, type(mean)), (2.0, float))

    def test_a_decimal_is_exact(self):
        found = self.g.V("a").property("v", BigDecimal(2, self.unscaled)).values("v").next()
        self.assertEqual((found.scale, found.unscaled_value), (2, self.unscaled))

    def test_a_date_is_stored_as_milliseconds(self):
        at = datetime(2024, 5, 1, tzinfo=timezone.utc)
        self.g.V("a").property("at", at).iterate()
        self.assertEqual(self.g.V().has("at", P.gte(at)).values("at").to_list(), [at.timestamp() * 1000])

    def test_merge_with_a_cardinality(self):
        merge = lambda value: self.g.merge_v({T.id: "a"}).option(Merge.on_match, {"n": value}).values("n").to_list()
        self.assertEqual(merge(CardinalityValue.list_(5)), [1, 5])
        self.assertEqual(merge(CardinalityValue.single(6)), [6])

    def test_elements_paths_and_groups(self):
        g = self.g
        self.assertEqual(g.V("a").out_e().in_v().path().by(T.label).next().objects, ["person", "knows", "person"])
        self.assertEqual(g.V().group().by(T.label).by(__.count()).next(), {"person": 2})
        self.assertEqual(g.V("a").out().tree().by("n").next(), {1: {3: {}}})
        self.assertEqual({one.key for one in g.V("a").next().properties}, {"pk", "n"})
        self.assertFalse(g.with_("materializeProperties", "tokens").V("a").next().properties)

    def test_scripts(self):
        client = Client(URL, "g", **SIGN_IN, **self.settings)
        self.addCleanup(client.close)
        self.assertEqual(client.submit("g.V(x).out().values('n')", {"x": "a"}).all().result(), [3])
        self.assertEqual(len(client.submit("g.inject(all).unfold()", {"all": list(range(150))}).all().result()), 150)
        with self.assertRaises(GremlinServerError) as refusal:
            client.submit("g.noSuchStep()").all().result()
        self.assertEqual(refusal.exception.status_code, 597)


class GraphSON3(DefaultSettings):
    settings = {"message_serializer": serializer.GraphSONSerializersV3d0()}
    # The driver parses each JSON number as a float.
    unscaled = 123456789012


class AsAzureDocuments(unittest.TestCase):
    def test_untyped_results(self):
        client = Client(URL, "g", **SIGN_IN, message_serializer=serializer.GraphSONSerializersV2d0())
        self.addCleanup(client.close)
        results = client.submit("g.inject(n).project('n')", {"n": long(5)})
        self.assertEqual(results.all().result(), [{"n": 5}])
        self.assertEqual(results.status_attributes["x-ms-status-code"], 200)


if __name__ == "__main__":
    unittest.main()
