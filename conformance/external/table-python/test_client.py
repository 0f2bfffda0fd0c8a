"""The unmodified azure-data-tables with its default settings, against the server that run.mjs starts."""
import datetime
import json
import math
import os
import time
import unittest
import uuid

from azure.core import MatchConditions
from azure.core.credentials import AccessToken, AzureSasCredential
from azure.core.exceptions import (HttpResponseError, ResourceExistsError, ResourceModifiedError,
                                   ResourceNotFoundError)
from azure.data.tables import (EdmType, EntityProperty, TableClient, TableSasPermissions, TableServiceClient,
                               TableTransactionError, UpdateMode, generate_table_sas)

WRITE_REGION, READ_REGION = json.loads(os.environ["TABLE_REGIONS"])
ENDPOINT = dict(part.split("=", 1) for part in WRITE_REGION.split(";") if part)["TableEndpoint"]


def keyed(row, **properties):
    return {"PartitionKey": "p", "RowKey": row, **properties}


class TableCase(unittest.TestCase):
    connection_string = WRITE_REGION

    def setUp(self):
        self.service = TableServiceClient.from_connection_string(self.connection_string)
        self.addCleanup(self.service.close)
        self.name = f"t{uuid.uuid4().hex}"
        self.table = self.service.create_table(self.name)


class WriteRegionTest(TableCase):
    def test_tables(self):
        self.assertRaises(ResourceExistsError, self.service.create_table, self.name)
        self.service.create_table_if_not_exists(self.name)
        self.assertIn(self.name, [table.name for table in self.service.list_tables(results_per_page=2)])
        self.table.delete_table()
        self.assertEqual(list(self.service.query_tables(f"TableName eq '{self.name}'")), [])
        self.assertRaises(ResourceNotFoundError, self.table.create_entity, keyed("r"))

    def test_every_type_is_stored_and_found(self):
        values = {
            "text": "it's ü", "small": -5, "whole": 3.0, "yes": True, "guid": uuid.uuid4(), "data": b"\0\xff",
            "at": datetime.datetime(2020, 1, 2, 3, 4, 5, 678901, datetime.timezone.utc),
        }
        written = keyed("O'Neil & ü+", big=EntityProperty(-2**63, EdmType.INT64), far=math.inf, **values)
        self.table.create_entity(written)
        found = self.table.get_entity("p", written["RowKey"])
        self.assertEqual(dict(found), written)
        self.assertIsInstance(found["whole"], float)
        for name, value in values.items():
            matches = self.table.query_entities(f"{name} eq @value", parameters={"value": value})
            self.assertEqual(len(list(matches)), 1, name)

    def test_merge_replace_and_etags(self):
        etag = self.table.create_entity(keyed("r", a=1))["etag"]
        self.assertRaises(ResourceExistsError, self.table.create_entity, keyed("r"))
        unchanged = {"etag": etag, "match_condition": MatchConditions.IfNotModified}
        self.table.update_entity(keyed("r", b=2), **unchanged)
        self.table.upsert_entity(keyed("r", c=3))
        self.assertEqual(dict(self.table.get_entity("p", "r")), keyed("r", a=1, b=2, c=3))
        self.assertRaises(ResourceModifiedError, self.table.update_entity, keyed("r"), **unchanged)
        self.assertRaises(ResourceModifiedError, self.table.delete_entity, "p", "r", **unchanged)
        self.table.update_entity(keyed("r", d=4), UpdateMode.REPLACE)
        self.assertEqual(dict(self.table.get_entity("p", "r")), keyed("r", d=4))
        self.table.delete_entity("p", "r")
        self.assertRaises(ResourceNotFoundError, self.table.update_entity, keyed("r"))

    def test_transactions_and_pages(self):
        results = self.table.submit_transaction([("create", keyed(f"{n:02}", n=n)) for n in range(30)])
        self.assertEqual(results[29]["etag"], self.table.get_entity("p", "29").metadata["etag"])
        self.table.submit_transaction([("upsert", keyed("00", m=1)), ("delete", keyed("29"))])
        with self.assertRaises(TableTransactionError) as failure:
            self.table.submit_transaction([("delete", keyed("28")), ("create", keyed("01"))])
        self.assertEqual(failure.exception.index, 1)
        pages = self.table.query_entities("n ge 5", select=["n"], results_per_page=10).by_page()
        self.assertEqual([dict(entity) for page in pages for entity in page], [{"n": n} for n in range(5, 29)])


class ReadRegionTest(WriteRegionTest):
    connection_string = READ_REGION


class CredentialTest(TableCase):
    def test_a_shared_access_signature(self):
        self.table.create_entity(keyed("r"))
        expiry = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
        signature = generate_table_sas(
            self.service.credential, self.name, permission=TableSasPermissions(read=True), expiry=expiry)
        with TableClient(ENDPOINT, self.name, credential=AzureSasCredential(signature)) as reader:
            self.assertEqual(dict(reader.get_entity("p", "r")), keyed("r"))
            with self.assertRaises(HttpResponseError) as failure:
                reader.create_entity(keyed("s"))
        self.assertEqual(failure.exception.status_code, 403)

    def test_a_bearer_token(self):
        class Credential:
            def get_token(self, *scopes, **options):
                return AccessToken("any", int(time.time()) + 3600)

        with TableClient(ENDPOINT.replace("http:", "https:"), self.name, credential=Credential()) as keyless:
            keyless.submit_transaction([("create", keyed("r"))])
            self.assertEqual(dict(keyless.get_entity("p", "r")), keyed("r"))


if __name__ == "__main__":
    unittest.main()
