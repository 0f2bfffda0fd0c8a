//! See harness/client-lifecycle.mjs.
use super::*;
use azure_data_cosmos::TransactionalBatch;
use std::collections::HashMap;

pub async fn run() -> Result {
    let (mut clients, mut containers, mut token) = (HashMap::new(), HashMap::new(), None);
    println!("create batch read query sorted feed");
    for line in std::io::stdin().lines() {
        let line = line?;
        let mut words = line.split(' ');
        let kind = words.next().unwrap();
        if !clients.contains_key(kind) {
            clients.insert(kind.to_owned(), connect().await?.database_client("lifecycle"));
        }
        // A `ContainerClient` from before a recreation refuses every continuation token, without a request
        // (`plan_operation_inner` in the driver). So a new reader takes a new one from its living client.
        if !containers.contains_key(kind) || (kind == "feed" && token.is_none()) {
            containers.insert(kind.to_owned(), clients[kind].container_client("c", None).await?);
        }
        let numbers: Vec<u64> = words.map(|word| word.parse().unwrap()).collect();
        match perform(kind, &containers[kind], &numbers, &mut token).await {
            Ok(items) => println!("ok{}", String::from_iter(items.iter().map(|item| format!(" {}", number(item))))),
            Err(error) => println!("error {:?}", error.to_string()),
        }
    }
    Ok(())
}

async fn perform(
    kind: &str,
    container: &ContainerClient,
    numbers: &[u64],
    token: &mut Option<ContinuationToken>,
) -> Result<Vec<Value>> {
    let key = |n: &u64| format!("p{}", n / 2);
    let mut items = Vec::from_iter(numbers.iter().map(|n| json!({"id": n.to_string(), "pk": key(n), "n": n})));
    match kind {
        "create" => {
            for (n, item) in numbers.iter().zip(&items) {
                container.create_item(key(n), &n.to_string(), item, None).await?;
            }
        }
        "batch" => {
            let batch = TransactionalBatch::new(key(&numbers[0]));
            let batch = items.iter().try_fold(batch, |batch, item| batch.create_item(item))?;
            container.execute_transactional_batch(batch, None).await?;
        }
        "read" => {
            for (n, item) in numbers.iter().zip(&mut items) {
                *item = container.read_item(key(n), &n.to_string(), None).await?.into_model()?;
            }
        }
        "feed" => {
            let (changes, next) = changes_after(container, token.take()).await?;
            (items, *token) = (changes, Some(next));
        }
        _ => {
            let query = if kind == "sorted" { SORTED } else { "SELECT * FROM c" };
            items = rows(container, query, FeedScope::full_container(), Default::default()).await?;
        }
    }
    Ok(items)
}
