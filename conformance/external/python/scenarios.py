"""`scenarios.py sync|async SCENARIO`; see harness/client-suite.mjs. Both clients run the same coroutines."""
import asyncio
import json
import logging
import os
import sys
import uuid
import warnings
from concurrent.futures import ThreadPoolExecutor

from azure.core import MatchConditions
from azure.cosmos import CosmosClient, GlobalSecondaryIndexDefinition, PartitionKey, aio, exceptions

# The synchronous client skips the check of a certificate on loopback, and urllib3 warns at each request.
warnings.filterwarnings("ignore", "Unverified HTTPS request")

IS_ASYNC = sys.argv[1] == "async"
ACCOUNT = os.environ["COSMOS_ENDPOINT"], os.environ["COSMOS_KEY"]
CALLERS = 32
# The first merge joins ranges that never were one.
RANGE_CHANGES = ["merge", "split", "split", "merge"]


async def call(method, *arguments, **options):
    if IS_ASYNC:
        return await method(*arguments, **options)
    return await asyncio.to_thread(method, *arguments, **options)


async def listed(rows):
    return [row async for row in rows] if IS_ASYNC else await asyncio.to_thread(list, rows)


async def next_page(pages):
    return await listed(await anext(pages) if IS_ASYNC else next(pages))


def check(actual, expected):
    assert actual == expected, f"{actual!r} instead of {expected!r}"


def ask(request):
    print("!", request, flush=True)
    input()


async def new_container(client, key=PartitionKey("/pk"), **policies):
    """It has two ranges, and throughput that one can serve."""
    database = await call(client.create_database, str(uuid.uuid4()))
    container = await call(database.create_container, "c", key, offer_throughput=12000, **policies)
    await call(container.replace_throughput, 400)
    return container, f"{database.id}/c"


async def write(container, numbers):
    for n in numbers:
        await call(container.upsert_item, {"id": f"{n:03}", "pk": f"p{n}", "n": n})


def query(container, text, **options):
    if not IS_ASYNC and not options.keys() & {"partition_key", "feed_range"}:
        options["enable_cross_partition_query"] = True
    return container.query_items(text, **options)


async def concurrency(client):
    container, _ = await new_container(client)
    await call(container.create_item, {"id": "total", "pk": "total", "n": 0})

    async def caller(key):
        for n in range(3):
            item = await call(container.create_item, {"id": str(n), "pk": key, "n": n})
            check(await call(container.read_item, str(n), key), item)
            unchanged = {"etag": item["_etag"], "match_condition": MatchConditions.IfNotModified}
            await call(container.replace_item, item, {**item, "owner": key}, **unchanged)
            try:
                await call(container.delete_item, item, key, **unchanged)
                raise AssertionError("a stale etag was accepted")
            except exceptions.CosmosAccessConditionFailedError:
                await call(container.patch_item, "total", "total", [{"op": "incr", "path": "/n", "value": 1}])
        check(await listed(query(container, "SELECT VALUE c.owner FROM c", partition_key=key)), [key] * 3)

    await asyncio.gather(*(caller(f"p{n}") for n in range(CALLERS)))
    check((await call(container.read_item, "total", "total"))["n"], 3 * CALLERS)
    check(await listed(query(container, "SELECT VALUE COUNT(c.owner) FROM c")), [3 * CALLERS])


async def search(client):
    vector = {"dataType": "float32", "dimensions": 2, "distanceFunction": "euclidean"}
    container, _ = await new_container(
        client,
        PartitionKey(["/tenant", "/id"], kind="MultiHash"),
        vector_embedding_policy={"vectorEmbeddings": [{"path": path, **vector} for path in ["/v", "/w"]]},
    )
    for tenant, v in {"a": [100, 0], "b": [3, 1], "c": [9, 9]}.items():
        await call(container.create_item, {"id": "i", "tenant": tenant, "t": "dog", "v": v, "w": v})

    async def tenants(top, order, **options):
        text = f"SELECT TOP {top} c.tenant FROM c ORDER BY {order}"
        rows = await listed(query(container, text, parameters=[{"name": "@f", "value": "v"}], **options))
        return "".join(row["tenant"] for row in rows)

    check(await tenants(3, "VectorDistance(c[@f], [3,0])"), "bca")
    check(await tenants(3, "RANK RRF(VectorDistance(c[@f], [3,0]), VectorDistance(c.w, [3,0]))"), "bca")
    check(await tenants(5, "RANK FullTextScore(c.t, 'dog')", partition_key=["a"]), "a")


async def paging(client):
    container, path = await new_container(client)
    await write(container, range(30))
    everything = {"Range": {"min": "", "max": "FF", "isMinInclusive": True, "isMaxInclusive": False}}
    for change in RANGE_CHANGES:
        await listed(container.read_feed_ranges(force_refresh=True))
        readers = [
            query(container, "SELECT c.n FROM c", max_item_count=5).by_page(),
            query(container, "SELECT c.n FROM c", max_item_count=5, feed_range=everything).by_page(),
            query(container, "SELECT c.n FROM c ORDER BY c.id", max_item_count=5).by_page(),
        ]
        found = [await next_page(pages) for pages in readers]
        ask(f"{change} {path}")
        # The first reader's next page tells the client of the change. A client that learns of a split
        # restarts a query whose feed range was one range, so after a split that reader comes last.
        for rows, pages in list(zip(found, readers))[:: -1 if change == "split" else 1]:
            for page in await listed(pages):
                rows += await listed(page)
            check(sorted(row["n"] for row in rows), list(range(30)))
        check([row["n"] for row in found[-1]], list(range(30)))


async def changes(client):
    container, path = await new_container(client)

    async def read(**start):
        pages = container.query_items_change_feed(max_item_count=3, **start).by_page()
        numbers = [item["n"] for page in await listed(pages) for item in await listed(page)]
        return sorted(numbers), container.client_connection.last_response_headers["etag"]

    await write(container, range(10))
    numbers, token = await read(start_time="Beginning")
    check(numbers, list(range(10)))
    for first, change in zip(range(10, 99, 20), RANGE_CHANGES):
        await write(container, range(first, first + 10))
        ask(f"{change} {path}")
        await write(container, range(first + 10, first + 20))
        numbers, token = await read(continuation=token)
        check(numbers, list(range(first, first + 20)))


async def status_of(request):
    try:
        await request
        return 200
    except exceptions.CosmosHttpResponseError as error:
        return error.status_code


async def eventually(read, expected):
    for _ in range(150):
        if await read() == expected:
            return
        await asyncio.sleep(0.2)
    check(await read(), expected)


async def history(client):
    """The account keeps all versions, and the container has no policy."""
    database = await call(client.create_database, str(uuid.uuid4()))
    container = await call(database.create_container, "c", PartitionKey("/pk"))
    etags = []
    note = {"raw_response_hook": lambda response: etags.append(response.http_response.headers.get("etag"))}
    pages = container.query_items_change_feed(mode="AllVersionsAndDeletes", start_time="Now", **note)
    check(await listed(pages), [])
    token = container.client_connection.last_response_headers["etag"]
    await write(container, [1, 1, 2])
    await call(container.delete_item, "001", "p1")
    changes = await listed(container.query_items_change_feed(continuation=token))
    check([change["metadata"]["operationType"] for change in changes], ["create", "replace", "create", "delete"])
    # An estimator reads the latest versions from the position of a reader of all versions.
    latest = container.query_items_change_feed(partition_key_range_id="0", continuation=etags[-1])
    check([item["id"] for item in await listed(latest)], ["002"])


async def policies(client):
    spec = {"language": "en-US", "stopWordListKind": "basic", "addStopWords": ["red"]}
    policy = {"package": "standard", "defaultSpec": spec, "fullTextPaths": [{"path": "/t"}]}
    container, _ = await new_container(client, full_text_policy=policy)
    await call(container.create_item, {"id": "a", "pk": "a", "t": "red bicycle"})
    for phrase, ids in [('"red"', []), ('"bycycle"', []), ('{"term": "bycycle", "distance": 2}', ["a"])]:
        check(await listed(query(container, f"SELECT VALUE c.id FROM c WHERE FullTextContains(c.t, {phrase})")), ids)

    # A write fails if its If-None-Match is * or names the item's version.
    read = await call(container.read_item, "a", "a")
    changed = {"etag": read["_etag"], "match_condition": MatchConditions.IfModified}
    for condition in [{"match_condition": MatchConditions.IfMissing}, changed]:
        check(await status_of(call(container.upsert_item, {**read, "n": 1}, **condition)), 412)
    await call(container.upsert_item, {**read, "n": 1})
    await call(container.upsert_item, {**read, "n": 2}, **changed)
    check((await call(container.read_item, "a", "a"))["n"], 2)

    for kind, is_autoscale in [("autopilot", True), ("manual-throughput", False)]:
        # The client has no option for this header, and its signature does not cover it.
        def migrate(request, name=f"x-ms-cosmos-migrate-offer-to-{kind}"):
            request.http_request.headers[name] = "true"

        await call(container.replace_throughput, -1, raw_request_hook=migrate)
        check((await call(container.get_throughput)).auto_scale_max_throughput is not None, is_autoscale)


async def indexes(client):
    source, path = await new_container(client)
    database = client.get_database_client(path.split("/")[0])
    await write(source, range(5))
    options = {"global_secondary_index": GlobalSecondaryIndexDefinition("c", "SELECT c.n FROM c")}
    index = await call(database.create_container, "by-n", PartitionKey("/n"), offer_throughput=12000, **options)

    async def status():
        return (await call(index.read))["globalSecondaryIndexDefinition"]["status"]

    await eventually(status, "Active")
    await call(source.upsert_item, {"id": "000", "pk": "p0", "n": 4})
    await call(source.delete_item, "001", "p1")
    rows = "SELECT VALUE [c._id, c.n] FROM c ORDER BY c._id"
    await eventually(lambda: listed(query(index, rows)), [["000", 4], ["002", 2], ["003", 3], ["004", 4]])
    check(await listed(query(index, rows, partition_key=4)), [["000", 4], ["004", 4]])
    check(await status_of(call(index.create_item, {"id": "x", "n": 1})), 403)
    check(await status_of(call(database.delete_container, "c")), 400)
    await call(database.delete_container, "by-n")
    await call(database.delete_container, "c")


async def survive(client, *steps):
    """After each step, writes succeed, and reads find all earlier ones."""
    container, _ = await new_container(client)
    for count, requests in enumerate([[], *steps], 1):
        for request in requests:
            ask(request)
        await write(container, range(5 * count - 5, 5 * count))
        check((await call(container.read_item, "000", "p0"))["n"], 0)
        check(await listed(query(container, "SELECT VALUE c.n FROM c ORDER BY c.id")), list(range(5 * count)))


async def outage(client):
    await survive(client, ["quiesce", "kill West US"], ["start West US", "quiesce"])


async def failover(client):
    forced = ["quiesce", "kill North Europe", "offline North Europe"]
    back = ["start North Europe", "online North Europe", "quiesce"]
    await survive(client, ["failover North Europe"], forced, back)


async def buckets(client):
    """The client's own retries outlast a bucket, which other requests do not notice."""
    container, path = await new_container(client)
    ask(f"buckets {path}")
    # The offer keeps its buckets through the client's own change of throughput.
    await call(container.replace_throughput, 12000)

    async def refusals(**options):
        seen = set()

        def note(response):
            if response.http_response.status_code == 429:
                seen.add(response.http_response.headers["x-ms-substatus"])

        for _ in range(2):
            await call(container.upsert_item, {"id": "a", "pk": "a", "t": "x" * 100_000}, raw_response_hook=note, **options)
        return seen

    await eventually(lambda: refusals(throughput_bucket=1), {"3212"})
    check(await refusals(throughput_bucket=2), set())
    check(await refusals(), set())


async def ranges(client):
    """Two shards have one range each, and one shard fails over."""
    # The client warns of each step, and of each request for which it finds no range.
    logging.disable(logging.WARNING)
    container, _ = await new_container(client)
    script = {"id": "add", "body": "function (item) { __.upsertDocument(__.getSelfLink(), item); }"}
    await call(container.scripts.create_stored_procedure, script)
    names = {one["databaseAccountEndpoint"]: one["name"] for one in (await account_of(client)).ReadableLocations}

    async def routes():
        """For each range, the regions that its writes were sent to."""
        found = {}
        for n in range(8):
            asked = set()

            def note(request):
                if "/docs" in request.http_request.url:
                    asked.update(name for endpoint, name in names.items() if request.http_request.url.startswith(endpoint))

            item = {"id": f"{n:03}", "pk": f"p{n}", "n": n}
            written = await call(container.upsert_item, item, raw_request_hook=note)
            await call(container.execute_item_batch, [("upsert", (item,))], item["pk"], raw_request_hook=note)
            found.setdefault(written.get_response_headers()["x-ms-documentdb-partitionkeyrangeid"], set()).update(asked)
            check((await call(container.read_item, item["id"], item["pk"]))["n"], n)
        return sorted(sorted(regions) for regions in found.values())

    async def check_routes(*expected):
        # The first round teaches the client.
        await routes()
        check(await routes(), [[region] for region in expected])
        # The client looks for no range for a procedure, or for a key that Python takes as false.
        for key in [0, "", False, "p0", "p1", "p2", "p3"]:
            arguments = {"parameters" if IS_ASYNC else "params": [{"id": "s", "pk": key}]}
            await call(container.scripts.execute_stored_procedure, "add", partition_key=key, **arguments)
            await call(container.delete_item, "s", key)
        check(await listed(query(container, "SELECT VALUE c.n FROM c ORDER BY c.id")), list(range(8)))

    await check_routes("West US", "West US")
    west = json.dumps({"region": "West US", "shard": 0})
    for request in ["quiesce", f"offline {west}"]:
        ask(request)
    await check_routes("North Europe", "West US")
    for request in [f"online {west}", "quiesce", f"failover {west}"]:
        ask(request)
    await check_routes("West US", "West US")


async def account_of(client):
    return await (client._get_database_account() if IS_ASYNC else call(client.get_database_account))


async def lifecycle(_):
    """See harness/client-lifecycle.mjs."""
    containers, position = {}, {}

    async def perform(kind, container, items):
        if kind == "create":
            return [await call(container.create_item, item) for item in items]
        if kind == "batch":
            results = await call(container.execute_item_batch, [("create", (item,)) for item in items], items[0]["pk"])
            return [result["resourceBody"] for result in results]
        if kind == "read":
            return [await call(container.read_item, item["id"], item["pk"]) for item in items]
        if kind == "many":
            return await call(container.read_items, [(item["id"], item["pk"]) for item in items])
        if kind != "feed":
            return await listed(query(container, "SELECT * FROM c" + " ORDER BY c.n" * (kind == "sorted")))
        start = dict([position.popitem()]) if position else {"start_time": "Beginning"}
        changed = await listed(container.query_items_change_feed(**start))
        position["continuation"] = container.client_connection.last_response_headers["etag"]
        return changed

    print("create batch read many query sorted feed", flush=True)
    for line in sys.stdin:
        kind, *ids = line.split()
        if kind not in containers:
            client = await aio.CosmosClient(*ACCOUNT).__aenter__() if IS_ASYNC else CosmosClient(*ACCOUNT)
            containers[kind] = client.get_database_client("lifecycle").get_container_client("c")
        items = [{"id": n, "pk": f"p{int(n) // 2}", "n": int(n)} for n in ids]
        try:
            print("ok", *(item["n"] for item in await perform(kind, containers[kind], items)), flush=True)
        except Exception as error:
            print("error", repr(str(error)), flush=True)


async def main(scenario):
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(CALLERS))
    # Without this option the client writes to the first region only.
    options = {"multiple_write_locations": True} if scenario is outage else {}
    if IS_ASYNC:
        async with aio.CosmosClient(*ACCOUNT, **options) as client:
            await scenario(client)
    else:
        await scenario(CosmosClient(*ACCOUNT, **options))


asyncio.run(main(globals()[sys.argv[2]]))
