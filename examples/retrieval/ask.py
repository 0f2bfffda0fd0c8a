"""Finds the passages that answer a question, by meaning and by words together.

    python ask.py index FOLDER      # stores the passages of the folder's Markdown files
    python ask.py ask "QUESTION"

COSMOS_ENDPOINT and COSMOS_KEY name the account: Orrery prints both when it starts.
"""

import hashlib
import os
import re
import sys
from pathlib import Path

from azure.cosmos import CosmosClient, PartitionKey
from langchain_azure_cosmosdb import AzureCosmosDBNoSqlVectorSearch
from langchain_text_splitters import MarkdownTextSplitter
from mini_lm import DIMENSIONS, MiniLM


def open_store():
    vector = {"path": "/embedding", "dataType": "float32", "dimensions": DIMENSIONS, "distanceFunction": "cosine"}
    return AzureCosmosDBNoSqlVectorSearch(
        cosmos_client=CosmosClient(os.environ["COSMOS_ENDPOINT"], os.environ["COSMOS_KEY"]),
        embedding=MiniLM(),
        database_name="retrieval",
        container_name="passages",
        cosmos_database_properties={},
        cosmos_container_properties={"partition_key": PartitionKey("/id")},
        vector_search_fields={"text_field": "text", "embedding_field": "embedding"},
        vector_embedding_policy={"vectorEmbeddings": [vector]},
        full_text_search_enabled=True,
        full_text_policy={"defaultLanguage": "en-US", "fullTextPaths": [{"path": "/text", "language": "en-US"}]},
        indexing_policy={
            "includedPaths": [{"path": "/*"}],
            "excludedPaths": [{"path": "/embedding/*"}],
            "vectorIndexes": [{"path": "/embedding", "type": "diskANN"}],
            "fullTextIndexes": [{"path": "/text"}],
        },
    )


def index(store, folder):
    """Stores the passages that are new, and deletes those that are gone."""
    splitter = MarkdownTextSplitter(chunk_size=600, chunk_overlap=0)
    passages = {}
    for path in sorted(folder.rglob("*.md")):
        source = path.relative_to(folder).as_posix()
        for text in splitter.split_text(path.read_text(encoding="utf-8")):
            passages[hashlib.sha256(f"{source}\n{text}".encode()).hexdigest()] = text, {"source": source}
    stored = set(store.get_container().query_items("SELECT VALUE c.id FROM c", enable_cross_partition_query=True))
    new = [key for key in passages if key not in stored]
    if new:
        store.add_texts([passages[key][0] for key in new], [passages[key][1] for key in new], ids=new)
    for key in stored - passages.keys():
        store.get_container().delete_item(key, key)
    print(f"{len(passages)} passages, {len(new)} of them new")


def ask(store, question):
    # The database fuses two rankings: BM25 of the question's words, and the distance to its embedding.
    words = [{"search_field": "text", "search_text": " ".join(re.findall(r"\w+", question))}]
    for passage in store.similarity_search(question, k=3, search_type="hybrid", full_text_rank_filter=words):
        # LangChain's hybrid search returns only the id and the text.
        key = passage.metadata["id"]
        source = store.get_container().read_item(key, key)["metadata"]["source"]
        print(f"--- {source}\n{passage.page_content}\n")


match sys.argv[1:]:
    case ["index", folder] if Path(folder).is_dir():
        index(open_store(), Path(folder))
    case ["ask", question] if re.search(r"\w", question):
        ask(open_store(), question)
    case _:
        sys.exit(__doc__)
