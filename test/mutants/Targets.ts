/** The code that `npm run mutants` mutates, and the tests that may kill its mutants. The tests must load that code in their own process. */
export interface Target {
  readonly sources: ReadonlyArray<string>
  readonly tests: ReadonlyArray<string>
}

const STORAGE_TESTS = "packages/server/test/storage/{manifest,log,flush,cleaning}/*.test.ts"

export const TARGETS: Readonly<Record<string, Target>> = {
  log: {
    sources: ["packages/core/src/log/*.ts"],
    tests: ["packages/core/test/log/*.test.ts"]
  },
  share: {
    sources: ["packages/core/src/share/*.ts"],
    tests: ["packages/core/test/share/*.test.ts"]
  },
  manifest: {
    sources: ["packages/server/src/storage/manifest/*.ts"],
    tests: [STORAGE_TESTS, "test/simulation/storage/{histories,operators}.test.ts"]
  },
  "failed-replicas": {
    sources: ["packages/server/src/replication/FailedReplicas.ts"],
    tests: ["packages/server/test/replication/*.test.ts", "test/simulation/server/dataActors.test.ts"]
  },
  scrub: {
    sources: ["packages/server/src/storage/{cleaning/Scrub,segment/FileCheck}.ts"],
    tests: ["packages/server/test/storage/{cleaning/Scrub*,segment/FileCheck}.test.ts"]
  },
  guards: {
    sources: [
      "packages/server/src/handlers/access/*.ts",
      "packages/server/src/registry/Access.ts",
      "packages/core/src/group/StateItems.ts"
    ],
    tests: ["packages/server/test/handlers/access/*.test.ts"]
  },
  acls: {
    sources: ["packages/core/src/security/{Acl,Authorizer,HostAddress,Principal,SubjectMapping}.ts"],
    tests: ["packages/core/test/security/*.test.ts"]
  },
  logins: {
    sources: [
      "packages/core/src/security/ScramMessages.ts",
      "packages/server/src/security/{Authentication,FixedUsers,HttpLogin,Mechanism,OAuthBearer,Plain,SaslSession,Scram,Users}.ts",
      "packages/server/src/peer/PeerAuthentication.ts"
    ],
    tests: [
      "packages/core/test/security/ScramMessages.test.ts",
      "packages/server/test/{security/logins/*,handlers/access/RegistryLogin,peer/PeerAuthentication}.test.ts"
    ]
  },
  "delegation-tokens": {
    sources: ["packages/server/src/{access/DelegationTokens,handlers/security/*DelegationToken}.ts"],
    tests: ["packages/server/test/handlers/security/38_CreateDelegationToken.test.ts"]
  },
  "admin-access": {
    sources: [
      "packages/server/src/admin/{caller/Permissions,calls/Login,handlers/AllowedCalls,http/{Guard,RequestPlaces}}.ts"
    ],
    tests: ["packages/server/test/admin/{access/*,http/{Guard,RequestPlaces}}.test.ts"]
  },
  proposer: {
    sources: [
      "packages/core/src/proposer/*.ts",
      "packages/server/src/replication/{Append,Appender,BatchProposer,LocalCommit,PartitionState}.ts"
    ],
    tests: [
      "packages/core/test/proposer/*.test.ts",
      "packages/server/test/replication/{Appender,BatchProposer,CommitPath,Partition,Pause}.test.ts"
    ]
  },
  "commit-path": {
    sources: [
      "packages/core/src/node/Standing.ts",
      "packages/server/src/replication/{PartitionReplica,ReplicaFacts}.ts"
    ],
    tests: [
      "packages/core/test/node/Standing.test.ts",
      "packages/server/test/replication/{Appender,CommitPath,PartitionReplica,Pause,Standing}.test.ts"
    ]
  },
  timelines: {
    sources: [
      "packages/core/src/archive/{Expiry,StateCommands,Succession,Writes}.ts",
      "packages/server/src/archive/timeline/Start.ts"
    ],
    tests: [
      "packages/core/test/archive/{ClusterState,Expiry,Succession,Writes}.test.ts",
      "packages/server/test/archive/timeline/Start.test.ts"
    ]
  },
  retention: {
    sources: [
      "packages/core/src/{config/DataLoss,model/Expiry}.ts",
      "packages/server/src/share/UnfinishedJobs.ts",
      "packages/server/src/storage/cleaning/{RetainedLogs,RetentionPreview,RetentionSchedule}.ts"
    ],
    tests: [
      "packages/core/test/{config/DataLoss,model/Expiry}.test.ts",
      "packages/server/test/{share/UnfinishedJobs,storage/cleaning/Retention*,storage/log/Ages}.test.ts"
    ]
  },
  "retention-rounds": {
    sources: ["packages/server/src/{storage/cleaning/Retention,archive/tier/TierRetention}.ts"],
    tests: [
      "packages/server/test/storage/{cleaning/{ManySegments,Retention*},log/Ages}.test.ts",
      "packages/server/test/archive/tier/TierRetention.test.ts"
    ]
  },
  placement: {
    sources: ["packages/core/src/metadata/{DirectoryChange,NameCollisions,ReplicationFactor}.ts"],
    tests: ["packages/core/test/metadata/{DirectoryChange,NameCollisions,ReplicationFactor}.test.ts"]
  },
  "downgrade-watch": {
    sources: ["packages/core/src/group/consumer/DowngradeWatch.ts"],
    tests: ["packages/core/test/group/consumer/{ConsumerScenarios,DowngradeWatch}.test.ts"]
  },
  "bulk-reads": {
    sources: ["packages/server/src/storage/log/BulkReader.ts"],
    tests: ["packages/server/test/storage/log/BulkReader.test.ts"]
  },
  "schema-writer": {
    sources: ["packages/server/src/registry/SchemaWriter.ts"],
    tests: ["packages/server/test/registry/*.test.ts", "test/registry/standalone.test.ts"]
  },
  memory: {
    sources: [
      "packages/core/src/{memory/{MemoryAccount,RecentAdders},metadata/{Footprint,MetadataMemory},group/GroupMemory}.ts",
      "packages/server/src/{coordinator/ShardMemory,metadata/ProposalRoom}.ts"
    ],
    tests: [
      "packages/core/test/{memory/*,metadata/{Footprint,MetadataMemory},group/GroupMemory}.test.ts",
      "packages/server/test/{coordinator/ShardMemory,metadata/ProposalRoom}.test.ts",
      "test/simulation/server/storedState.test.ts"
    ]
  },
  health: {
    sources: ["packages/client/src/health/*.ts"],
    tests: ["packages/client/test/health/*.test.ts"]
  },
  "group-states": {
    sources: [
      "packages/core/src/{model/{GroupPartitionState,GroupCauses},conditions/{Causes,Diagnosis,Expiring}}.ts",
      "packages/core/src/group/{GroupStandings,TopicLags,state/{Moves,Tenures}}.ts",
      "packages/client/src/admin/GroupStates.ts"
    ],
    tests: [
      "packages/core/test/{model/{GroupPartitionState,GroupCauses},conditions/*}.test.ts",
      "packages/core/test/group/{GroupStandings,TopicLags,Moves,Tenures}.test.ts",
      "packages/client/test/admin/GroupStates.test.ts"
    ]
  },
  "group-survey": {
    sources: ["packages/server/src/progress/*.ts"],
    tests: ["packages/server/test/progress/*.test.ts"]
  },
  losses: {
    sources: [
      "packages/client/src/{admin/LogOffsets,produce/Withdrawals}.ts",
      "packages/plans/src/kinds/{Losses,LossEffects,ReleasedRecords,CopiedOffsets}.ts"
    ],
    tests: [
      "packages/client/test/{admin/LogOffsets,produce/Withdrawals}.test.ts",
      "packages/plans/test/kinds/{Losses,LossEffects,ReleasedRecords,CopiedOffsets}.test.ts"
    ]
  },
  omissions: {
    sources: ["packages/transfer/src/import/{Holdings,Omissions}.ts"],
    tests: ["packages/transfer/test/import/{Holdings,Omissions}.test.ts"]
  },
  access: {
    sources: [
      "packages/client/src/{jobs/{Tasks,Exposure},admin/{Visibility,AskingFirst}}.ts",
      "packages/core/src/{security/FilteredLists,admin/Needs,text/Command}.ts"
    ],
    tests: [
      "packages/client/test/{jobs/{Tasks,Exposure},admin/{Visibility,AskingFirst}}.test.ts",
      "packages/core/test/{security/FilteredLists,admin/Needs,text/Command}.test.ts"
    ]
  },
  trust: {
    sources: ["packages/platform/src/net/{TrustStore,ChainCheck}.ts"],
    tests: ["packages/platform/test/net/TrustStore.test.ts"]
  }
}
