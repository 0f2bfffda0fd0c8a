/**
 * Each pattern matches "SCENARIO METHOD RESOURCE-TYPE WHAT AZURE'S, ours OURS", and comes with its reason.
 * The first entries stop a scenario; the others concern a header, a charge or one member of a body.
 */
export const ACCEPTED = [
  [
    /^cosmosdb_\w*restore\w* (PUT|GET) databaseAccounts status 200, ours 40[04]/,
    "The request names Azure's instance of the source account, and a time in 2022",
  ],
  [
    /^cosmosdb_mongodb_collection (PUT collections status 200, ours 400|GET .*analyticalStorageTtl 6000)/,
    'The collection asks an analytical store to keep its expired documents, and Orrery has none',
  ],
  [
    /^cosmosdb_gremlin_graph (PUT|GET) graphs (status 200, ours 40[04]|\.value\.length)/,
    'The graph asks an analytical store to keep its expired items, and Orrery has none',
  ],
  [/ services status 200, ours 404/, 'There is no dedicated gateway'],
  [
    /GET privateEndpointConnections status 200, ours 404/,
    "Azure's network provider made that connection, and its requests are not recorded",
  ],
  [/GET sqlRoleAssignments status 404, ours 200/, 'Azure had not yet finished the write'],

  [
    /GET {2}\.id |requiredZoneNames|GET locations \.(id|value\.length)/,
    'The server has its own name, host and list of regions',
  ],
  [/GET {2}\.(user|system)ReplicationPolicy/, 'A region shows clients one replica'],
  [/GET {2}\.queryEngineConfiguration/, 'The limits of a query are higher than those of 2022'],
  [
    /header x-ms-(databaseaccount-\w+-mb|request-duration-ms|cosmos-query-execution-info|cosmos-is-partition-key-delete-pending) /,
    "No tested client needs these diagnostics of Azure's",
  ],
  [/(colls|triggers|udfs) header x-ms-documentdb-partitionkeyrangeid/, 'Metadata lies in no range'],
  [
    /colls header x-ms-documentdb-collection-index-transformation-progress/,
    'The progress of indexing comes with the quota headers, on request',
  ],
  [
    /(dbs|colls|users|triggers|udfs) charge/,
    'Metadata has one price each for a read, a list, a create or delete, and a replace',
  ],
  [
    /user_defined_function_operations POST docs charge/,
    'A call of a user-defined function has no fee of its own',
  ],

  [
    /\.(enablePartitionKeyMonitor|configurationOverrides|statistics|resource\.backupPolicy) .*undefined$/,
    "These members describe Azure's internals",
  ],
  [
    /\.(_colls|_users|_docs|_sprocs|_triggers|_udfs|_conflicts) .*undefined$/,
    'The provider omits the constant links of the NoSQL API',
  ],
  [
    /restorableSql\w+ \.value\[\]\.properties\.resource\.(database|container)\./,
    "An event has the last definition, without Azure's internal settings",
  ],
  [
    /(uniqueKeyPolicy \{"uniqueKeys":\[\]\}|ignoreMissingVNetServiceEndpoint false), ours undefined/,
    'An empty setting that the request omits is omitted',
  ],
  [
    /GET locations \.properties\.(isResidencyRestricted|backupStorageRedundancies)/,
    "A backup goes to the operator's storage, in any region",
  ],
  [
    /(throughputSettings \.name|migrateTo\w+ \.(id|type|name)) /,
    'Throughput settings have the name and the path by which templates address them',
  ],
  [
    /throughputSettings \.properties\.resource\.throughput /,
    'Autoscale rises to a tenth of a new maximum at once',
  ],
  [
    /"ascii", ours "Ascii"|"lastWriterWins", ours "LastWriterWins"/,
    "Only the letter case differs: a column's type is as declared, and a mode canonical",
  ],
  [
    /backupPolicy\.periodicModeProperties\.backup\w+ .*, ours (0|undefined)$/,
    'An account that names no backup policy keeps nothing, and shows that',
  ],
  [/restorable\w+ \.value\[\]\.(id|name) /, 'The server names its events'],
  [/restorable\w+Resources \.value\.length/, 'The request asks what existed in 2022'],
  [
    /^cosmosdb_deleted_account_restore GET restorableDatabaseAccounts \.value\.length/,
    'A deleted account is not listed, as the provider cannot restore it',
  ],
  [
    /serverVersion "3.6", ours "7.0"|^cosmosdb_mongodb_collection .*indexes\.length/,
    'MongoDB is version 7.0, without the default index of 3.2',
  ],
  [/GET sqlRole\w+ \.value\[\]/, 'Lists of roles have another order, with the built-in ones first'],
  [/(failoverPriorityChange|regenerateKey) \.status /, 'The status of an operation is in its own resource'],
  [
    /consistencyPolicy\.max\w+ (5, ours 300|100, ours 100000)$/,
    'With several regions, the unused bounds are valid ones, because the Azure CLI sends them back',
  ],
  [/listConnectionStrings \.connectionStrings\.length/, 'An account serves all five APIs'],
];
