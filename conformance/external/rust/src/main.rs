//! `conformance SCENARIO`; see harness/client-suite.mjs.
use azure_data_cosmos::clients::ContainerClient;
use azure_data_cosmos::feed::ContinuationToken;
use azure_data_cosmos::models::{ContainerProperties, IndexingMode, IndexingPolicy, ThroughputProperties};
use azure_data_cosmos::options::{
    ChangeFeedOptions, ChangeFeedStartFrom, CreateContainerOptions, ItemWriteOptions, MaxItemCountHint,
    Precondition, QueryOptions,
};
use azure_data_cosmos::{AccountReference, CosmosClient, FeedScope, RoutingStrategy};
use futures::{future::try_join_all, TryStreamExt};
use serde_json::{json, Value};
use std::{env, ops::Range, time::Duration, time::UNIX_EPOCH};

mod lifecycle;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const CALLERS: u64 = 32;
/// The first merge joins ranges that never were one.
const RANGE_CHANGES: [&str; 4] = ["merge", "split", "split", "merge"];
const SORTED: &str = "SELECT * FROM c ORDER BY c.n";

fn ask(request: &str) {
    // The client reads the account at most every 5 s, and retries a write for only as long.
    if request.starts_with("offline") {
        std::thread::sleep(Duration::from_secs(5));
    }
    println!("! {request}");
    std::io::stdin().read_line(&mut String::new()).unwrap();
}

fn number(item: &Value) -> u64 {
    item["n"].as_f64().unwrap() as u64
}

fn check_numbers(items: &[Value], expected: Range<u64>, is_sorted: bool) {
    let mut numbers: Vec<u64> = items.iter().map(number).collect();
    if !is_sorted {
        numbers.sort();
    }
    assert_eq!(numbers, Vec::from_iter(expected));
}

async fn write(container: &ContainerClient, numbers: Range<u64>) -> Result {
    for n in numbers {
        let (id, key) = (n.to_string(), format!("p{n}"));
        container.upsert_item(key.clone(), &id, json!({"id": id, "pk": key, "n": n}), None).await?;
    }
    Ok(())
}

async fn rows(
    container: &ContainerClient,
    query: &str,
    scope: FeedScope,
    options: QueryOptions,
) -> Result<Vec<Value>> {
    Ok(container.query_items(query, scope, Some(options)).await?.try_collect().await?)
}

async fn caller(container: &ContainerClient, key: String) -> Result {
    for n in 0..5 {
        let id = n.to_string();
        let item = json!({"id": id, "pk": key, "n": n});
        let created = container.create_item(key.clone(), &id, &item, None).await?;
        let read: Value = container.read_item(key.clone(), &id, None).await?.into_model()?;
        assert_eq!((number(&read), &read["pk"]), (n, &item["pk"]));
        let etag = created.headers().etag().unwrap();
        let unchanged =
            || Some(ItemWriteOptions::default().with_precondition(Precondition::if_match(etag.clone())));
        container.replace_item(key.clone(), &id, &item, unchanged()).await?;
        let refusal = container.delete_item(key.clone(), &id, unchanged()).await.err().unwrap();
        assert!(refusal.status().is_precondition_failed());
    }
    check_numbers(&rows(container, SORTED, FeedScope::partition(key), Default::default()).await?, 0..5, true);
    Ok(())
}

async fn search(container: &ContainerClient) -> Result {
    for n in 0..6 {
        let (id, key) = (n.to_string(), format!("p{n}"));
        container
            .create_item(key.clone(), &id, json!({"id": id, "pk": key, "n": n, "v": [1, n]}), None)
            .await?;
    }
    let nearest = "SELECT TOP 3 c.n FROM c ORDER BY VectorDistance(c.v, [1,0])";
    check_numbers(
        &rows(container, nearest, FeedScope::full_container(), Default::default()).await?,
        0..3,
        true,
    );
    Ok(())
}

async fn paging(container: &ContainerClient, path: &str) -> Result {
    write(container, 0..30).await?;
    let small =
        || QueryOptions::default().with_max_item_count(MaxItemCountHint::Limit(5.try_into().unwrap()));
    for change in RANGE_CHANGES {
        let mut readers = Vec::new();
        for query in ["SELECT * FROM c", SORTED] {
            let all = container.query_items::<Value>(query, FeedScope::full_container(), Some(small()));
            let mut pages = all.await?.into_pages();
            let first = pages.try_next().await?.unwrap().into_items();
            readers.push((query, first, pages.to_continuation_token()?, pages));
        }
        ask(&format!("{change} {path}"));
        for (query, mut items, token, mut pages) in readers {
            let first = items.clone();
            while let Some(page) = pages.try_next().await? {
                items.extend(page.into_items());
            }
            check_numbers(&items, 0..30, query == SORTED);
            let rest =
                rows(container, query, FeedScope::full_container(), small().with_continuation_token(token));
            check_numbers(&[first, rest.await?].concat(), 0..30, query == SORTED);
        }
    }
    Ok(())
}

/// Expects these changes behind the token, and returns the next token.
async fn read_changes(
    container: &ContainerClient,
    token: Option<ContinuationToken>,
    expected: Range<u64>,
) -> Result<ContinuationToken> {
    let (items, next) = changes_after(container, token).await?;
    check_numbers(&items, expected, false);
    Ok(next)
}

async fn changes_after(
    container: &ContainerClient,
    token: Option<ContinuationToken>,
) -> Result<(Vec<Value>, ContinuationToken)> {
    let options = token.map(|token| ChangeFeedOptions::default().with_continuation_token(token));
    let feed = container.query_change_feed::<Value>(
        FeedScope::full_container(),
        ChangeFeedStartFrom::Beginning,
        options,
    );
    let mut pages = feed.await?;
    let mut items = Vec::new();
    // The feed never ends, and each page comes from one range.
    for _ in 0..12 {
        let page = pages.try_next().await?.unwrap();
        items.extend(page.items().iter().map(|change| change.current().unwrap().clone()));
    }
    Ok((items, pages.to_continuation_token()?))
}

async fn changes(container: &ContainerClient, path: &str) -> Result {
    write(container, 0..10).await?;
    let mut token = read_changes(container, None, 0..10).await?;
    for (first, change) in (10..).step_by(20).zip(RANGE_CHANGES) {
        write(container, first..first + 10).await?;
        ask(&format!("{change} {path}"));
        write(container, first + 10..first + 20).await?;
        token = read_changes(container, Some(token), first..first + 20).await?;
    }
    Ok(())
}

/// After each step, writes succeed, and reads find all earlier ones.
async fn survive(container: &ContainerClient, steps: &[&[&str]]) -> Result {
    write(container, 0..5).await?;
    for (first, requests) in (5..).step_by(5).zip(steps) {
        requests.iter().for_each(|request| ask(request));
        write(container, first..first + 5).await?;
        assert_eq!(number(&container.read_item("p0", "0", None).await?.into_model()?), 0);
        let items = rows(container, SORTED, FeedScope::full_container(), Default::default()).await?;
        check_numbers(&items, 0..first + 5, true);
    }
    Ok(())
}

async fn connect() -> Result<CosmosClient> {
    let account = AccountReference::with_authentication_key(
        env::var("COSMOS_ENDPOINT")?.parse()?,
        env::var("COSMOS_KEY")?,
    );
    Ok(CosmosClient::builder().build(account, RoutingStrategy::ProximityTo("West US".into())).await?)
}

/// It has two ranges, and throughput that one can serve. Its policy goes out with `automatic: false`.
async fn new_container(id: &str) -> Result<ContainerClient> {
    let client = connect().await?;
    client.create_database(id, None).await?;
    let policy = IndexingPolicy::default().with_indexing_mode(IndexingMode::Consistent);
    let properties = ContainerProperties::new("c", "/pk".into()).with_indexing_policy(policy);
    let options = CreateContainerOptions::default().with_throughput(ThroughputProperties::manual(12000));
    let database = client.database_client(id);
    database.create_container(properties, Some(options)).await?;
    let container = database.container_client("c", None).await?;
    container.begin_replace_throughput(ThroughputProperties::manual(400), None).await?.await?;
    Ok(container)
}

#[tokio::main]
async fn main() -> Result {
    if env::args().nth(1).unwrap() == "lifecycle" {
        return lifecycle::run().await;
    }
    let id = UNIX_EPOCH.elapsed()?.as_nanos().to_string();
    let (container, path) = (&new_container(&id).await?, &format!("{id}/c"));
    match env::args().nth(1).unwrap().as_str() {
        "concurrency" => {
            try_join_all((0..CALLERS).map(|n| caller(container, format!("p{n}")))).await.map(drop)
        }
        "search" => search(container).await,
        "paging" => paging(container, path).await,
        "changes" => changes(container, path).await,
        "outage" => survive(container, &[&["quiesce", "kill West US"], &["start West US", "quiesce"]]).await,
        "failover" => {
            let forced = ["quiesce", "kill North Europe", "offline North Europe"];
            let back = ["start North Europe", "online North Europe", "quiesce"];
            survive(container, &[&["failover North Europe"], &forced, &back]).await
        }
        other => Err(format!("no scenario {other}").into()),
    }
}
