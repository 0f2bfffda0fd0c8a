//! Each call fails if its response lacks a header that this version of the client requires.
use azure_data_cosmos::prelude::*;
use azure_data_cosmos::resources::trigger::{TriggerOperation, TriggerType};
use futures::TryStreamExt;
use serde_json::{json, Value};
use std::env;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let auth_token = AuthorizationToken::primary_key(env::var("COSMOS_KEY")?)?;
    let uri = env::var("COSMOS_ENDPOINT")?.trim_end_matches('/').to_owned();
    let client = CosmosClientBuilder::with_location(CloudLocation::Custom { uri, auth_token }).build();
    client.create_database("d").await?;
    client.list_databases().into_stream().try_next().await?;
    let database = client.database_client("d");
    database.get_database().await?;
    database.create_collection("c", "/id").await?;
    database.list_collections().into_stream().try_next().await?;
    let container = database.collection_client("c");
    container.get_collection().await?;
    container.replace_collection("/id").await?;
    container.get_partition_key_ranges().await?;

    container.create_document(json!({"id": "a"})).partition_key(&"a")?.await?;
    let item = container.document_client("a", &"a")?;
    assert!(matches!(item.get_document::<Value>().await?, GetDocumentResponse::Found(_)));
    item.replace_document(json!({"id": "a", "n": 1})).await?;
    let query = container.query_documents("SELECT * FROM c").query_cross_partition(true);
    assert_eq!(query.into_stream::<Value>().try_next().await?.unwrap().results[0].0["n"], 1);
    assert_eq!(container.list_documents().into_stream::<Value>().try_next().await?.unwrap().documents.len(), 1);
    item.delete_document().await?;

    let procedure = container.stored_procedure_client("s");
    procedure.create_stored_procedure("() => __.response.setBody(7)").await?;
    assert_eq!(procedure.execute_stored_procedure::<u8>().partition_key(&"a")?.await?.payload, 7);
    container.list_stored_procedures().into_stream().try_next().await?;
    procedure.delete_stored_procedure().await?;
    let function = container.user_defined_function_client("f");
    function.create_user_defined_function("() => 1").await?;
    container.list_user_defined_functions().into_stream().try_next().await?;
    function.delete_user_defined_function().await?;
    let trigger = container.trigger_client("t");
    trigger.create_trigger("() => 1", TriggerType::Post, TriggerOperation::All).await?;
    container.list_triggers().into_stream().try_next().await?;
    trigger.delete_trigger().await?;

    let user = database.user_client("u");
    user.create_user().await?;
    user.list_permissions().into_stream().try_next().await?;
    user.delete_user().await?;
    container.delete_collection().await?;
    database.delete_database().await?;
    Ok(())
}
