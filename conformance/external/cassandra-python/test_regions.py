"""The Python driver chooses a region by its data center, on a default server with two regions."""
import json
import os
import time
import unittest
import urllib.parse
import urllib.request

from cassandra import DriverException
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile, NoHostAvailable
from cassandra.policies import DCAwareRoundRobinPolicy, RoundRobinPolicy, WhiteListRoundRobinPolicy

from test_driver import connect


def serving_regions(session):
    return {session.execute("SELECT data_center FROM system.local").one().data_center for _ in range(6)}


def connect_with(policy, user_suffix="+regions", **options):
    profiles = {EXEC_PROFILE_DEFAULT: ExecutionProfile(load_balancing_policy=policy)}
    return connect(user_suffix=user_suffix, execution_profiles=profiles, **options)


def manage(route, region):
    url = urllib.parse.urljoin(os.environ["MANAGEMENT"], route)
    body = json.dumps({"region": region}).encode()
    urllib.request.urlopen(urllib.request.Request(url, body, {"content-type": "application/json"})).close()


def await_region(session, region):
    """While a node changes, requests fail, and the application has to retry them."""
    for _ in range(600):
        try:
            if serving_regions(session) == {region}:
                return
        except (DriverException, NoHostAvailable):
            pass
        time.sleep(0.1)
    raise AssertionError(f"{region} never served")


def connect_recording(policy):
    """A session, and the bytes that its driver sent up to its first query of the peers."""
    sent = []

    class Recording(Cluster.connection_class):
        def push(self, data):
            sent.append(data)
            super().push(data)

    session = connect_with(policy, connection_class=Recording, protocol_version=4, compression=False)
    last = next(index for index, data in enumerate(sent) if b"peers_v2" in data)
    return session, sent[:last + 1]


class RegionsTest(unittest.TestCase):
    def test_stays_in_the_first_region_by_default(self):
        for suffix in ["", "+regions"]:
            self.assertEqual(serving_regions(connect(user_suffix=suffix)), {"West US"})

    def test_any_policy_stays_in_the_first_region_with_the_plain_user_name(self):
        self.assertEqual(serving_regions(connect_with(RoundRobinPolicy(), "")), {"West US"})

    def test_uses_its_local_data_center_and_another_while_that_is_down(self):
        session = connect_with(DCAwareRoundRobinPolicy("North Europe", used_hosts_per_remote_dc=1))
        self.assertEqual(serving_regions(session), {"North Europe"})
        manage("/faults/kill", "North Europe")
        try:
            await_region(session, "West US")
            session.execute("CREATE KEYSPACE moved WITH replication = {'class': 'SimpleStrategy'}")
        finally:
            manage("/faults/start", "North Europe")
        await_region(session, "North Europe")

    def test_does_not_tell_the_server_whether_it_stays_in_one_data_center(self):
        """So the server cannot list the regions by default: cqlsh's policy would use all of them."""
        staying, sent_by_staying = connect_recording(DCAwareRoundRobinPolicy("North Europe"))
        roaming, sent_by_roaming = connect_recording(WhiteListRoundRobinPolicy(["127.0.0.1"]))
        self.assertEqual(sent_by_staying, sent_by_roaming)
        self.assertEqual(serving_regions(staying), {"North Europe"})
        self.assertEqual(serving_regions(roaming), {"West US", "North Europe"})


if __name__ == "__main__":
    unittest.main()
