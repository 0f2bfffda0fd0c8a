# An account of each API, with what the azurerm provider can put into it.
terraform {
  required_providers {
    azurerm = { source = "hashicorp/azurerm", version = "4.74.0" }
  }
}

provider "azurerm" {
  features {}
}

resource "azurerm_resource_group" "g" {
  name     = "retail"
  location = "westeurope"
}

resource "azurerm_cosmosdb_account" "a" {
  for_each = {
    sql = [], mongo = ["EnableMongo"], cassandra = ["EnableCassandra"], gremlin = ["EnableGremlin"], table = ["EnableTable"]
  }
  name                 = "shop-${each.key}"
  resource_group_name  = azurerm_resource_group.g.name
  location             = azurerm_resource_group.g.location
  offer_type           = "Standard"
  kind                 = each.key == "mongo" ? "MongoDB" : "GlobalDocumentDB"
  mongo_server_version = each.key == "mongo" ? "4.2" : null
  free_tier_enabled    = each.key == "sql"
  tags                 = { api = each.key }

  consistency_policy {
    consistency_level = "Session"
  }
  dynamic "geo_location" {
    for_each = each.key == "sql" ? ["westeurope", "northeurope"] : ["westeurope"]
    content {
      location          = geo_location.value
      failover_priority = geo_location.key
      zone_redundant    = each.key == "table"
    }
  }
  dynamic "capabilities" {
    for_each = each.value
    content {
      name = capabilities.value
    }
  }
  dynamic "backup" {
    for_each = each.key == "mongo" ? [1] : []
    content {
      type = "Continuous"
    }
  }
}

locals {
  group   = azurerm_resource_group.g.name
  account = { for api, account in azurerm_cosmosdb_account.a : api => account.name }
}

resource "azurerm_cosmosdb_sql_database" "d" {
  name                = "sales"
  resource_group_name = local.group
  account_name        = local.account.sql
}

resource "azurerm_cosmosdb_sql_container" "c" {
  name                = "orders"
  resource_group_name = local.group
  account_name        = local.account.sql
  database_name       = azurerm_cosmosdb_sql_database.d.name
  partition_key_paths = ["/customer"]
  default_ttl         = 3600

  autoscale_settings {
    max_throughput = 1000
  }
  unique_key {
    paths = ["/number"]
  }
  indexing_policy {
    included_path {
      path = "/*"
    }
    excluded_path {
      path = "/notes/?"
    }
    composite_index {
      index {
        path  = "/customer"
        order = "Ascending"
      }
      index {
        path  = "/total"
        order = "Descending"
      }
    }
  }
}

resource "azurerm_cosmosdb_sql_stored_procedure" "p" {
  name                = "greet"
  resource_group_name = local.group
  account_name        = local.account.sql
  database_name       = azurerm_cosmosdb_sql_database.d.name
  container_name      = azurerm_cosmosdb_sql_container.c.name
  body                = "function () { getContext().getResponse().setBody('hello'); }"
}

resource "azurerm_cosmosdb_sql_role_assignment" "r" {
  resource_group_name = local.group
  account_name        = local.account.sql
  role_definition_id  = "${azurerm_cosmosdb_account.a["sql"].id}/sqlRoleDefinitions/00000000-0000-0000-0000-000000000001"
  principal_id        = "11111111-1111-1111-1111-111111111111"
  scope               = azurerm_cosmosdb_account.a["sql"].id
}

resource "azurerm_cosmosdb_mongo_database" "d" {
  name                = "catalog"
  resource_group_name = local.group
  account_name        = local.account.mongo
  throughput          = 400
}

resource "azurerm_cosmosdb_mongo_collection" "c" {
  name                = "products"
  resource_group_name = local.group
  account_name        = local.account.mongo
  database_name       = azurerm_cosmosdb_mongo_database.d.name
  shard_key           = "maker"
  default_ttl_seconds = 777

  index {
    keys   = ["_id"]
    unique = true
  }
  index {
    keys = ["maker", "name"]
  }
}

resource "azurerm_cosmosdb_cassandra_keyspace" "k" {
  name                = "metrics"
  resource_group_name = local.group
  account_name        = local.account.cassandra
}

resource "azurerm_cosmosdb_cassandra_table" "t" {
  name                  = "readings"
  cassandra_keyspace_id = azurerm_cosmosdb_cassandra_keyspace.k.id
  throughput            = 400

  schema {
    column {
      name = "value"
      type = "double"
    }
    column {
      name = "sensor"
      type = "varchar"
    }
    column {
      name = "at"
      type = "timestamp"
    }
    partition_key {
      name = "sensor"
    }
    cluster_key {
      name     = "at"
      order_by = "Desc"
    }
  }
}

resource "azurerm_cosmosdb_gremlin_database" "d" {
  name                = "social"
  resource_group_name = local.group
  account_name        = local.account.gremlin
}

resource "azurerm_cosmosdb_gremlin_graph" "g" {
  name                = "people"
  resource_group_name = local.group
  account_name        = local.account.gremlin
  database_name       = azurerm_cosmosdb_gremlin_database.d.name
  partition_key_path  = "/city"
  throughput          = 400
}

resource "azurerm_cosmosdb_table" "t" {
  name                = "carts"
  resource_group_name = local.group
  account_name        = local.account.table
  throughput          = 400
}
