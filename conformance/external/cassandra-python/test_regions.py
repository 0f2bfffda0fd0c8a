"""The Python driver chooses a region by its data center, on a server with --cassandra-peers."""
import unittest

from cassandra.cluster import EXEC_PROFILE_DEFAULT, ExecutionProfile
from cassandra.policies import DCAwareRoundRobinPolicy

from test_driver import connect


def serving_regions(session):
    return {session.execute("SELECT data_center FROM system.local").one().data_center for _ in range(6)}


class RegionsTest(unittest.TestCase):
    def test_stays_in_the_first_region_by_default(self):
        self.assertEqual(serving_regions(connect()), {"West US"})

    def test_uses_its_local_data_center(self):
        profile = ExecutionProfile(load_balancing_policy=DCAwareRoundRobinPolicy("North Europe"))
        session = connect(execution_profiles={EXEC_PROFILE_DEFAULT: profile})
        self.assertEqual(serving_regions(session), {"North Europe"})


if __name__ == "__main__":
    unittest.main()
