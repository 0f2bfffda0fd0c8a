/** The request tokens that no handler reads, each as its hexadecimal id and its name in the protocol. */

/** Hints, diagnostics and requests for optional response headers: the result is the same without them. */
export const HARMLESS_TOKENS = namesById(`
  c:CollectionPartitionIndex d:CollectionServiceIndex e:PreTriggerExclude f:PostTriggerExclude 11:EntityId
  1e:EnableScanInQuery 1f:EmitVerboseTracesInQuery 26:ProfileRequest 27:EnableLowPrecisionOrderBy
  29:CanCharge 2a:CanThrottle 33:SupportSpatialLegacyCoordinates 35:CollectionRid
  3c:UsePolygonsSmallerThanAHemisphere 41:DisableRUPerMinuteUsage 43:ResponseContinuationTokenLimitInKb
  48:PopulateCollectionThroughputInfo 49:RemainingTimeInMsOnClientRequest 4a:ClientRetryAttemptCount
  4b:TargetLsn 4c:TargetGlobalCommittedLsn 54:ForceQueryScan 57:ExcludeSystemProperties
  5a:EffectivePartitionKey 65:ContentSerializationFormat 66:AllowTentativeWrites 67:IsUserRequest
  70:IncludeTentativeWrites 71:PopulateResourceCount 75:IsBatchOrdered 79:MaxPollingIntervalMilliseconds
  7b:PopulateLogStoreInfo 7c:GetAllPartitionKeyStatistics 84:PopulateUnflushedMergeEntryCount
  87:IsClientEncrypted 96:RetriableWriteRequestId 97:IsRetriedWriteRequest
  98:RetriableWriteRequestStartTimestamp 9f:PopulateUniqueIndexReIndexProgress a2:SDKSupportedCapabilities
  aa:PopulateAnalyticalMigrationProgress ac:ShouldReturnCurrentServerDateTime b0:CorrelatedActivityId
  b3:PopulateBYOKEncryptionProgress b5:IncludePhysicalPartitionThroughputInfo
  b8:PopulateOldestActiveSchemaId c4:SupportedSerializationFormats
  c9:PopulateMinGLSNForDocumentOperations ca:PopulateHighestTentativeWriteLLSN cb:PopulateCapacityType
  ce:GlobalDatabaseAccountName d5:PopulateCurrentPartitionThroughputInfo
  d6:PopulateDocumentRecordCount d8:PopulateUserStrings
  dd:PopulateBinaryEncodingMigratorProgress e0:PopulateVectorIndexProgress e1:PopulateThroughputPoolInfo
  e3:PopulateVectorIndexAggregateProgress e7:WorkloadId e8:RegionalDatabaseAccountName
  e9:OriginalAuthTokenType ea:AllowBarrierRequestWhenRWStatusRevoked eb:PopulateGlobalEpochRecordCount
  ec:PopulateCanFailoverManagerAccessDocumentStore ee:PopulateGloballyAcceptedFailoverPolicy
  f1:IsStrongConsistencyStoreClient f3:PopulateGlobalStateWriteQuorumRegionsSet f6:UserAgent f7:ContentType
  100:QueryVersion 101:SupportedSerializationFeatures 105:PopulateCachedWriteRegion
  106:PopulateEsanMigrationStatus
`);

/** These would change the result. They belong to Azure's own services, or to features that Orrery lacks. */
export const REFUSED_TOKENS = namesById(`
  b:IsFanout 12:ResourceSchemaName 18:AttachmentName 21:BindReplicaDirective 22:PrimaryMasterKey
  23:SecondaryMasterKey 24:PrimaryReadonlyKey 25:SecondaryReadonlyKey 31:MigrateCollectionDirective
  34:PartitionCount 36:PartitionKeyRangeName 3a:SchemaName 3b:FilterBySchemaRid 3d:GatewaySignature
  45:RemoteStorageType 46:CollectionRemoteStorageSecurityIdentifier 4e:RestoreMetadataFilter
  4f:RestoreParams 50:ShareThroughput 51:PartitionResourceFilter 52:IsReadOnlyScript 53:IsAutoScaleRequest
  56:CanOfferReplaceComplete 58:BinaryId 59:TimeToLiveInSeconds 5b:BinaryPassthroughRequest
  5c:UserDefinedTypeName 5d:EnableDynamicRidRangeAllocation 5f:StartId 60:EndId 61:FanoutOperationState
  68:SharedOfferThroughput 69:PreserveFullContent 72:MergeStaticId 76:SchemaOwnerRid 77:SchemaHash
  78:IsRUPerGBEnforcementRequest 7a:SnapshotName 7d:ForceSideBySideIndexMigration
  7e:CollectionChildResourceNameLimitInBytes 7f:CollectionChildResourceContentLengthLimitInKB
  81:MergeCheckpointGLSNKeyName 83:UniqueIndexNameEncodingMode 85:MigrateOfferToManualThroughput
  86:MigrateOfferToAutopilot 88:SystemDocumentType 89:IsofferStorageRefreshRequest 8a:ResourceTypes
  8b:TransactionId 8c:TransactionFirstRequest 8d:TransactionCommit 8e:SystemDocumentName
  8f:UpdateMaxThroughputEverProvisioned 90:UniqueIndexReIndexingState 91:RoleDefinitionName
  92:RoleAssignmentName 93:UseSystemBudget 94:IgnoreSystemLoweringMaxThroughput 95:TruncateMergeLogRequest
  99:AddResourcePropertiesToResponse 9a:ChangeFeedStartFullFidelityIfNoneMatch 9b:SystemRestoreOperation
  9c:SkipRefreshDatabaseAccountConfigs 9e:UseArchivalPartition a0:CollectionSchemaId a1:CollectionTruncate
  a3:IsMaterializedViewBuild a4:BuilderClientIdentifier a5:SourceCollectionIfMatch
  a6:RequestedCollectionType a8:InteropUserName ab:AuthPolicyElementName ad:RbacUserId ae:RbacAction
  af:RbacResource b1:IsThroughputCapRequest b4:UseUserBackgroundBudget b6:IsServerlessStorageRefreshRequest
  b7:UpdateOfferStateToPendingForMerge b9:IsInternalServerlessRequest ba:OfferReplaceRURedistribution
  bb:IsCassandraAlterTypeRequest bc:IsMaterializedViewSourceSchemaReplaceBatchRequest
  bd:ForceDatabaseAccountUpdate be:EncryptionScopeName c0:AllowRestoreParamsUpdate c1:PruneCollectionSchemas
  c3:IsMigratedFixedCollection c5:UpdateOfferStateToRestorePending c6:SetMasterResourcesDeletionPending
  c7:HighPriorityForcedBackup cf:EnableConflictResolutionPolicyUpdate d0:ClientIpAddress
  d1:IsRequestFromComputeNotAuthorized d2:StartEpkHash d3:EndEpkHash d4:AllowDocumentReadsInOfflineRegion
  d7:CosmosGatewayTransactionId d9:SkipThroughputCapValidation
  dc:UpdateOfferStateToPendingForThroughputSplit de:AllowUpdatingIsPhysicalMigrationInProgress
  df:IncludeColdTier e2:RetrieveUserStrings e4:AllowTopologyUpsertWithoutIntent e5:ReadGlobalCommittedData
  e6:IsSoftDeletionOrRecoveryOperation ed:IsEmbeddingGeneratorRequest f0:BypassSoftDeletionBlocking
  f2:AzureRbacName f4:IsRequestIgnoredForAutoscaleReporting f5:DtcVersion f8:IdempotencyToken
  f9:AllowInternalServerlessOfferRead fa:HybridLogicalClockTimestamp fb:DistributedTransactionId
  fc:CreatePKRangesWithStatusOffline fd:IsSoftDeletePurgeOperation 102:RefreshOnlyFabricServiceLevelConfigs
  103:RetriggerDTX 104:ShouldCheckInflightDtx
`);

function namesById(list: string): ReadonlyMap<number, string> {
  const entries = list.trim().split(/\s+/);
  return new Map(entries.map((entry) => [Number.parseInt(entry, 16), entry.slice(entry.indexOf(':') + 1)]));
}
