"""`scenarios.py SCENARIO`; see harness/client-suite.mjs."""
import asyncio
import os
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

import langchain_azure_cosmosdb as cosmos
import mini_lm
from azure.cosmos import CosmosClient, PartitionKey
from langchain_core.outputs import Generation
from pymongo import MongoClient

ENDPOINT, KEY = os.environ["COSMOS_ENDPOINT"], os.environ["COSMOS_KEY"]
NAME = uuid.uuid4().hex
TEXTS = [
    "The puppy barked at the postman.",
    "A kitten sleeps on the warm windowsill.",
    "Interest rates rose again this quarter.",
    "Invoice XK42 is overdue.",
]
METADATA = [{"topic": topic} for topic in ["pets", "pets", "money", "money"]]
# It shares no word with the first text.
DOG = "noisy dog"


def check(actual, expected):
    assert actual == expected, f"{actual!r} instead of {expected!r}"


def places(documents):
    return [TEXTS.index(document.page_content) for document in documents]


def nosql_options(**indexes):
    vector = {"path": "/v", "dataType": "float32", "dimensions": mini_lm.DIMENSIONS, "distanceFunction": "cosine"}
    return {
        "cosmos_client": CosmosClient(ENDPOINT, KEY),
        "embedding": mini_lm.MiniLM(),
        "database_name": NAME,
        "cosmos_database_properties": {},
        "cosmos_container_properties": {"partition_key": PartitionKey("/id"), "offer_throughput": 12000},
        "vector_search_fields": {"text_field": "text", "embedding_field": "v"},
        "vector_embedding_policy": {"vectorEmbeddings": [vector]},
        "indexing_policy": {"vectorIndexes": [{"path": "/v", "type": "diskANN"}], **indexes},
    }


def nosql():
    policy = {"defaultLanguage": "en-US", "fullTextPaths": [{"path": "/text", "language": "en-US"}]}
    options = nosql_options(fullTextIndexes=[{"path": "/text"}])
    store = cosmos.AzureCosmosDBNoSqlVectorSearch(**options, full_text_policy=policy, full_text_search_enabled=True)
    ids = store.add_texts(TEXTS, METADATA)
    check(places(store.similarity_search(DOG, k=2)), [0, 1])
    check(sorted(places(store.similarity_search(DOG, where="c.metadata.topic = 'money'"))), [2, 3])
    words = {"full_text_rank_filter": [{"search_field": "text", "search_text": "XK42"}]}
    check(places(store.similarity_search(DOG, k=1, search_type="full_text_ranking", **words)), [3])
    check(places(store.similarity_search("unpaid bill", k=1, search_type="hybrid", **words)), [3])
    store.delete(ids[:1])
    check(places(store.similarity_search(DOG, k=1)), [1])


def cache():
    answers = cosmos.AzureCosmosDBNoSqlSemanticCache(**nosql_options())
    answers.update("What is the capital of France?", "model", [Generation(text="Paris")])
    check([one.text for one in answers.lookup("Which city is France's capital?", "model")], ["Paris"])
    check(answers.lookup("How do I bake bread?", "model"), None)


def history():
    def opened():
        chat = cosmos.CosmosDBChatMessageHistory(ENDPOINT, NAME, "chats", "session", "user", credential=KEY)
        chat.prepare_cosmos()
        return chat

    opened().add_user_message("hello")
    opened().add_ai_message("hi")
    check([message.content for message in opened().messages], ["hello", "hi"])


def graph_store():
    index = {"dims": mini_lm.DIMENSIONS, "embed": mini_lm.MiniLM(), "fields": ["text"]}
    store = cosmos.CosmosDBStore(CosmosClient(ENDPOINT, KEY), database_name=NAME, index=index)
    store.setup()
    for place, text in enumerate(TEXTS):
        store.put(("notes", "ann"), str(place), {"text": text, **METADATA[place]})
    check([item.key for item in store.search(("notes",), query=DOG, limit=2)], ["0", "1"])
    check(sorted(item.key for item in store.search(("notes",), filter={"topic": "money"})), ["2", "3"])
    store.delete(("notes", "ann"), "0")
    check(store.get(("notes", "ann"), "0"), None)
    check(store.list_namespaces(), [("notes", "ann")])


def checkpoints():
    """LangGraph's own conformance suite for savers."""
    from langgraph.checkpoint.conformance import checkpointer_test, validate

    @checkpointer_test(name="Cosmos DB")
    async def saver():
        names = {"database_name": NAME, "container_name": uuid.uuid4().hex}
        async with cosmos.CosmosDBSaver.from_conn_info(endpoint=ENDPOINT, key=KEY, **names) as opened:
            yield opened

    results = asyncio.run(validate(saver)).results.values()
    check([failure for result in results for failure in result.failures], [])
    passed = sum(result.tests_passed for result in results)
    assert passed >= 53, passed


def sharded_collection(name):
    database = MongoClient(os.environ["MONGO_URI"])[NAME]
    database.command({"customAction": "CreateCollection", "collection": name, "shardKey": "_id", "offerThroughput": 12000})
    return database[name]


def vcore():
    model = mini_lm.MiniLM()
    for kind in cosmos.CosmosDBVectorSearchType:
        store = cosmos.AzureDocumentDBVectorSearch(sharded_collection(kind.value), model)
        ids = store.add_texts(TEXTS, METADATA)
        store.create_index(dimensions=mini_lm.DIMENSIONS, kind=kind)
        store.create_filter_index("metadata.topic", "topic")
        (found, score), *_ = store.similarity_search_with_score(DOG, kind=kind)
        check(places([found]), [0])
        cosine = sum(x * y for x, y in zip(model.embed_query(DOG), model.embed_documents(TEXTS)[0]))
        assert abs(score - cosine) < 1e-4, (score, cosine)
        money = {"pre_filter": {"metadata.topic": {"$eq": "money"}}, "score_threshold": -1}
        check(sorted(places(store.similarity_search(DOG, kind=kind, **money))), [2, 3])
        check(places(store.max_marginal_relevance_search(DOG, k=1, kind=kind)), [0])
        store.delete([str(ids[0])])
        check(places(store.similarity_search(DOG, k=1, kind=kind)), [1])
        store.delete_index()
        check(store.index_exists(), False)


def atlas():
    from langchain_mongodb import MongoDBAtlasVectorSearch
    from langchain_mongodb.index import drop_vector_search_index

    collection = sharded_collection("atlas")
    store = MongoDBAtlasVectorSearch(collection, mini_lm.MiniLM(), dimensions=mini_lm.DIMENSIONS)
    ids = store.add_texts(TEXTS, METADATA)
    found = store.similarity_search_with_score(DOG, k=2)
    check(places(document for document, _ in found), [0, 1])
    assert 1 > found[0][1] > found[1][1] > 0.5, found
    store.create_vector_search_index(mini_lm.DIMENSIONS, filters=["topic"], update=True, wait_until_complete=30)
    check(sorted(places(store.similarity_search(DOG, pre_filter={"topic": {"$ne": "pets"}}))), [2, 3])
    check(places(store.max_marginal_relevance_search(DOG, k=1)), [0])
    store.delete(ids[:1])
    check(places(store.similarity_search(DOG, k=1)), [1])
    drop_vector_search_index(collection, "vector_index", wait_until_complete=30)


def example():
    def run(*arguments):
        return subprocess.check_output([sys.executable, Path(mini_lm.__file__).with_name("ask.py"), *arguments], text=True)

    with tempfile.TemporaryDirectory() as folder:
        for place, text in enumerate(TEXTS):
            Path(folder, f"{place}.md").write_text(text)
        check(run("index", folder), "4 passages, 4 of them new\n")
        Path(folder, "1.md").unlink()
        check(run("index", folder), "3 passages, 0 of them new\n")
    check(run("ask", "Which puppy was noisy?").splitlines()[:2], ["--- 0.md", TEXTS[0]])


globals()[sys.argv[1]]()
