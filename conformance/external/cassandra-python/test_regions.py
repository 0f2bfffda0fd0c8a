"""The Python driver chooses a region by its data center, on a server with --cassandra-peers."""
import unittest

from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import DCAwareRoundRobinPolicy, WhiteListRoundRobinPolicy

from test_driver import connect


def serving_regions(session):
    return {session.execute("SELECT data_center FROM system.local").one().data_center for _ in range(6)}


def connect_recording(policy):
    """A session, and the bytes that its driver sent up to its first query of the peers."""
    sent = []

    class Recording(Cluster.connection_class):
        def push(self, data):
            sent.append(data)
            super().push(data)

    profiles = {EXEC_PROFILE_DEFAULT: ExecutionProfile(load_balancing_policy=policy)}
    session = connect(execution_profiles=profiles, connection_class=Recording, protocol_version=4,
                      compression=False)
    last = next(index for index, data in enumerate(sent) if b"peers_v2" in data)
    return session, sent[:last + 1]


class RegionsTest(unittest.TestCase):
    def test_stays_in_the_first_region_by_default(self):
        self.assertEqual(serving_regions(connect()), {"West US"})

    def test_uses_its_local_data_center(self):
        profile = ExecutionProfile(load_balancing_policy=DCAwareRoundRobinPolicy("North Europe"))
        session = connect(execution_profiles={EXEC_PROFILE_DEFAULT: profile})
        self.assertEqual(serving_regions(session), {"North Europe"})

    def test_does_not_tell_the_server_whether_it_stays_in_one_data_center(self):
        """So the server cannot list the regions by default: cqlsh's policy would use all of them."""
        staying, sent_by_staying = connect_recording(DCAwareRoundRobinPolicy("North Europe"))
        roaming, sent_by_roaming = connect_recording(WhiteListRoundRobinPolicy(["127.0.0.1"]))
        self.assertEqual(sent_by_staying, sent_by_roaming)
        self.assertEqual(serving_regions(staying), {"North Europe"})
        self.assertEqual(serving_regions(roaming), {"West US", "North Europe"})


if __name__ == "__main__":
    unittest.main()
