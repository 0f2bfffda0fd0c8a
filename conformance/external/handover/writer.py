"""See run.mjs. The argument is `cql` or `gremlin`; each driver has an interpreter of its own."""
import select
import sys
from os import environ


def cql():
    from cassandra.auth import PlainTextAuthProvider
    from cassandra.cluster import Cluster

    auth = PlainTextAuthProvider(environ["CASSANDRA_USER"], environ["COSMOS_KEY"])
    cluster = Cluster(["127.0.0.1"], port=int(environ["CASSANDRA_PORT"]), auth_provider=auth)
    session = cluster.connect("ks")
    add = session.prepare("UPDATE counts SET n = n + 1 WHERE driver = ?")
    return (
        lambda: session.execute(add, ["python"]),
        lambda: session.execute("SELECT n FROM counts WHERE driver = 'python'").one().n,
        cluster.shutdown,
    )


def gremlin():
    from gremlin_python.driver.client import Client

    url = f"ws://127.0.0.1:{environ['GREMLIN_PORT']}/gremlin"
    client = Client(url, "g", username=environ["GREMLIN_USER"], password=environ["COSMOS_KEY"])
    return (
        lambda: client.submit("g.addV().property('pk', 'python')").all().result(),
        lambda: client.submit("g.V().has('pk', 'python').count()").all().result()[0],
        client.close,
    )


write, read, close = {"cql": cql, "gremlin": gremlin}[sys.argv[1]]()
count = 0
try:
    while not select.select([sys.stdin], [], [], 0.005)[0]:
        write()
        count += 1
        if count == 1:
            print("writing", flush=True)
    stored = read()
finally:
    close()
print(f"{count} writes, {stored} stored")
sys.exit(stored != count)
