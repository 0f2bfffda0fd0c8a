"""The unmodified Python driver against the server that run.mjs starts."""
import datetime
import decimal
import json
import os
import random
import unittest
import uuid

from cassandra import AlreadyExists, InvalidRequest, util
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster
from cassandra.policies import WhiteListRoundRobinPolicy
from cassandra.query import BatchStatement, SimpleStatement


def connect(keyspace=None, user_suffix="", **options):
    settings = json.loads(os.environ["CASSANDRA_SETTINGS"])
    host, port = settings["contactPoint"].rsplit(":", 1)
    auth = PlainTextAuthProvider(settings["username"] + user_suffix, settings["password"])
    cluster = Cluster([host], port=int(port), auth_provider=auth, connect_timeout=30,
                      control_connection_timeout=30, **options)
    unittest.addModuleCleanup(cluster.shutdown)
    return cluster.connect(keyspace, wait_for_all_pools=True)


class DriverTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.session = connect()
        cls.execute = cls.session.execute
        cls.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}")
        cls.session.set_keyspace("ks")

    def test_negotiates_version_5(self):
        self.assertEqual(self.session.cluster.protocol_version, 5)

    def test_types_as_literals_and_as_bound_values(self):
        samples = {
            "text": "it's ü", "blob": b"\0\xff", "boolean": True, "bigint": -2**63, "varint": 10**30,
            "decimal": decimal.Decimal("-1.5"), "double": float("inf"), "inet": "::1", "uuid": uuid.uuid4(),
            "timestamp": datetime.datetime(2020, 1, 2, 3, 4, 5), "date": util.Date("1969-12-31"),
            "time": util.Time("01:02:03.000000004"), "duration": util.Duration(1, 2, 3),
            "list<int>": [2, 1], "set<text>": {"a", "b"}, "map<int, text>": {1: "a"},
        }
        names = [f"c{index}" for index in range(len(samples))]
        self.execute(f"CREATE TABLE every (k int PRIMARY KEY, {','.join(map(' '.join, zip(names, samples)))})")
        insert = f"INSERT INTO every (k, {','.join(names)}) VALUES (?{', ?' * len(names)})"
        self.execute(self.session.prepare(insert), [1, *samples.values()])
        self.execute(insert.replace("?", "%s"), [2, *samples.values()])
        rows = self.execute(f"SELECT {','.join(names)} FROM every")
        self.assertEqual([list(row) for row in rows], [list(samples.values())] * 2)

    def test_batches_and_paging_in_version_3(self):
        session = connect("ks", protocol_version=3)
        session.execute("CREATE TABLE pages (k int, c int, PRIMARY KEY (k, c))")
        insert, batch = session.prepare("INSERT INTO pages (k, c) VALUES (1, ?)"), BatchStatement()
        for c in range(20):
            batch.add(insert, [c])
        session.execute(batch)
        rows = session.execute(SimpleStatement("SELECT c FROM pages WHERE k = 1", fetch_size=5))
        self.assertEqual([row.c for row in rows], list(range(20)))

    def test_the_exported_schema_recreates_a_table(self):
        self.execute("CREATE TYPE point (x int, y int)")
        self.execute('CREATE TABLE shapes (a int, b text, c int, "At" list<frozen<point>> STATIC, '
                     "PRIMARY KEY ((a, b), c)) WITH CLUSTERING ORDER BY (c DESC) AND comment = 'x'")
        described = self.execute("DESCRIBE TABLE shapes").one()
        exported = self.session.cluster.metadata.keyspaces["ks"].tables["shapes"].export_as_string()
        self.assertRaises(AlreadyExists, self.execute, exported)
        self.execute("DROP TABLE shapes")
        self.assertRaises(InvalidRequest, self.execute, "SELECT * FROM shapes")
        self.execute(exported)
        self.assertEqual(self.execute("DESCRIBE TABLE shapes").one(), described)

    def test_what_cqlsh_reads(self):
        self.execute("CREATE TABLE shell (k int PRIMARY KEY)")
        for k in range(20):
            self.execute("INSERT INTO shell (k) VALUES (%s)", [k])
        policy = WhiteListRoundRobinPolicy(self.session.cluster.contact_points)
        session = connect("ks", load_balancing_policy=policy)
        run, metadata = session.execute, session.cluster.metadata
        [local] = run("select * from system.local where key = 'local'")
        self.assertEqual((local.release_version, local.cql_version), ("5.0.0", "3.4.7"))
        self.assertIn("CREATE TABLE system.local", metadata.export_schema_as_string())
        self.assertIn("ks", [row.name for row in run("desc keyspaces;")])
        self.assertIn(("ks", "shell"), [(row.keyspace_name, row.name) for row in run("desc tables;")])
        self.assertIn("CREATE TABLE ks.shell", run("describe shell;").one().create_statement)
        [cluster] = run("describe cluster;")
        self.assertEqual(cluster.cluster, metadata.cluster_name)
        self.assertTrue(cluster.partitioner and cluster.snitch)
        # An export reads the ranges of the token ring.
        [token] = metadata.token_map.ring
        self.assertEqual(len(metadata.token_map.get_replicas("ks", token)), 1)
        ranges = [run(f"SELECT k FROM shell WHERE token(k) {side} {token.value}") for side in ("<=", ">")]
        self.assertCountEqual([row.k for rows in ranges for row in rows], range(20))

    def test_reads_the_virtual_schema(self):
        keyspace = self.session.cluster.metadata.keyspaces["system_virtual_schema"]
        self.assertTrue(keyspace.virtual)
        self.assertIn("column_name", keyspace.tables["columns"].columns)

    def test_lz4_in_both_directions(self):
        session = connect("ks", compression="lz4")
        session.execute("CREATE TABLE packed (k int PRIMARY KEY, v blob)")
        insert = session.prepare("INSERT INTO packed (k, v) VALUES (?, ?)")
        chance = random.Random(1)
        for k in range(60):
            parts = [chance.randbytes(chance.randrange(400)) * chance.randrange(40) for _ in range(k)]
            session.execute(insert, [k, b"".join(parts)])
            self.assertEqual(session.execute(f"SELECT v FROM packed WHERE k = {k}").one().v, b"".join(parts))


if __name__ == "__main__":
    unittest.main()
