"""The unmodified Python client: Debian's version 3, or the connection layer of version 4."""
import os
import unittest
import uuid

from azure.cosmos import cosmos_client

IS_VERSION_4 = hasattr(cosmos_client.CosmosClient, "get_database_client")


def connect(credential):
    client = cosmos_client.CosmosClient(os.environ["COSMOS_ENDPOINT"], credential)
    return client.client_connection if IS_VERSION_4 else client


class ClientTest(unittest.TestCase):
    def setUp(self):
        self.client = connect({"masterKey": os.environ["COSMOS_KEY"]})
        self.database = "dbs/" + self.client.CreateDatabase({"id": str(uuid.uuid4())})["id"]
        definition = {"id": "c", "partitionKey": {"paths": ["/pk"], "kind": "Hash"}}
        self.client.CreateContainer(self.database, definition, {"offerThroughput": 20000})
        self.container = self.database + "/colls/c"
        self.items = [self.create(n) for n in range(12)]

    def create(self, n):
        return self.client.CreateItem(self.container, {"id": f"item {n}", "pk": n % 4, "n": n})

    def query(self, text):
        options = {"enableCrossPartitionQuery": True, "maxItemCount": 2}
        return list(self.client.QueryItems(self.container, text, options))

    def assert_refused(self, status, call, *arguments):
        with self.assertRaises(Exception) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.status_code, status)

    def test_items_by_name_and_by_rid(self):
        item = self.items[1]
        link = self.container + "/docs/item 1"
        self.assertEqual(self.client.ReadItem(item["_self"], {"partitionKey": 1}), item)
        self.assertEqual(self.client.ReplaceItem(link, {**item, "n": "é"})["n"], "é")
        stale = {"accessCondition": {"type": "IfMatch", "condition": item["_etag"]}}
        self.assert_refused(412, self.client.ReplaceItem, link, item, stale)
        self.assert_refused(409, self.create, 1)
        self.client.DeleteItem(link, {"partitionKey": 1})
        self.assert_refused(404, self.client.ReadItem, link, {"partitionKey": 1})

    def test_queries_across_ranges(self):
        self.assertEqual(self.query("SELECT TOP 5 VALUE c.n FROM c ORDER BY c.n DESC"), [11, 10, 9, 8, 7])
        self.assertEqual(self.query("SELECT VALUE SUM(c.n) FROM c"), [66])
        self.assert_refused(400, self.query, "SELECT c.value FROM c")

    def test_change_feed_resumes_from_its_etag(self):
        etags = {key_range: self.changes(key_range, None)[1] for key_range in "01"}
        for n in range(12, 16):
            self.create(n)
        found = [n for key_range, etag in etags.items() for n in self.changes(key_range, etag)[0]]
        expected = [n for key_range in "01" for n in self.changes(key_range, None)[0] if n >= 12]
        self.assertTrue(expected)
        self.assertEqual(found, expected)

    def changes(self, key_range, etag):
        if IS_VERSION_4:
            from azure.cosmos import ContainerProxy

            start = {"continuation": etag} if etag else {"is_start_from_beginning": True}
            container = ContainerProxy(self.client, self.database, "c")
            feed = container.query_items_change_feed(partition_key_range_id=key_range, **start)
        else:
            options = {"partitionKeyRangeId": key_range, "isStartFromBeginning": True, "continuation": etag}
            feed = self.client.QueryItemsChangeFeed(self.container, options)
        return [item["n"] for item in feed], self.client.last_response_headers["etag"]

    def test_stored_procedure(self):
        body = "function (n) { getContext().getResponse().setBody(n * 2); }"
        link = self.client.CreateStoredProcedure(self.container, {"id": "double", "body": body})["_self"]
        self.assertEqual(self.client.ExecuteStoredProcedure(link, [21], {"partitionKey": 1}), 42)

    def test_resource_token(self):
        user = self.client.CreateUser(self.database, {"id": "reader"})
        permission = {"id": "p", "permissionMode": "read", "resource": self.container}
        token = self.client.CreatePermission(user["_self"], permission)["_token"]
        reader = connect({"resourceTokens": {"c": token, self.container: token}})
        link = self.container + "/docs/item 1"
        self.assertEqual(reader.ReadItem(link, {"partitionKey": 1})["n"], 1)
        self.assert_refused(403, reader.DeleteItem, link, {"partitionKey": 1})


if __name__ == "__main__":
    unittest.main(warnings="ignore")
