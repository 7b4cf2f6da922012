/** The code that `npm run mutants` mutates, and the tests that may kill its mutants. The tests must load that code in their own process. */
export interface Target {
  readonly sources: ReadonlyArray<string>
  /** Files that mostly do other work, each with the lines that belong to the target. */
  readonly parts?: Readonly<Record<string, RegExp>>
  readonly tests: ReadonlyArray<string>
}

const STORAGE_TESTS = "packages/server/test/storage/{manifest,log,flush,cleaning}/*.test.ts"

export const TARGETS: Readonly<Record<string, Target>> = {
  log: {
    sources: ["packages/core/src/log/*.ts"],
    tests: ["packages/core/test/log/*.test.ts"]
  },
  "missing-settings": {
    sources: ["packages/core/src/{metadata/Protection,metadata/OmittedConfigs,config/KeepingConfigs}.ts"],
    tests: ["packages/core/test/metadata/{Protection,DecideConfigs}.test.ts", "test/durability/missingSettings.test.ts"]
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
    parts: {
      "packages/core/src/group/consumer/Subscriptions.ts": /mayDescribe/,
      "packages/server/src/handlers/produce/ProduceTransaction.ts": /mayWrite\(/,
      "packages/server/src/handlers/topics/19_CreateTopics.ts": /beforeGuard|\(\{ authorizer|withCurrentMetadata\(/
    },
    tests: [
      "packages/server/test/handlers/access/*.test.ts",
      "packages/core/test/group/{StateItems,consumer/ConsumerScenarios}.test.ts"
    ]
  },
  acls: {
    sources: ["packages/core/src/security/{Acl,Authorizer,HostAddress,Principal,SubjectMapping}.ts"],
    tests: ["packages/core/test/security/*.test.ts"]
  },
  "acl-changes": {
    sources: [
      "packages/server/src/access/AccessControl.ts",
      "packages/server/src/handlers/security/{*Acls,AclFields,51_*,DescribePermission}.ts"
    ],
    parts: {
      "packages/server/src/access/SecurityChanges.ts": /result\b/,
      "packages/server/src/coordinator/GroupEnvironment.ts": /mayDescribe|authorizer/
    },
    tests: ["packages/server/test/access/Acls.test.ts"]
  },
  revocations: {
    sources: ["packages/server/src/security/Revocations.ts", "packages/cli/src/commands/serve/StartupEntries.ts"],
    tests: ["test/security/{revocations,otherLogins}.test.ts"]
  },
  audit: {
    sources: ["packages/server/src/{access/Audit,admin/handlers/AuditedCalls,handlers/produce/MarkAudit}.ts"],
    tests: ["packages/server/test/access/Audit.test.ts"]
  },
  subjects: {
    sources: ["packages/core/src/security/{JavaPattern,Subject}.ts"],
    tests: ["packages/core/test/security/{JavaPattern,Subject,SubjectMapping}.test.ts"]
  },
  ports: {
    sources: ["packages/server/src/{network/{HostCheck,PeerListener,PeerSecurity},security/UserTunnel}.ts"],
    parts: {
      "packages/core/src/config/ListenerConfig.ts": /SSL|ssl\.client\.auth/,
      "packages/server/src/io/http/HttpServer.ts": /clientHostOf|remoteAddress, /,
      "packages/server/src/io/tls/SecuredSocket.ts": /trustedCertificate|onSecured|subjectOf/,
      "packages/server/src/io/tls/TlsServer.ts": /requestCert|\.authorized|hasUntrustedCertificate/,
      "packages/server/src/network/Certificates.ts": /principal|subject/i,
      "packages/server/src/network/KafkaListener.ts":
        /\.principal|principal ===.*\)$|needsLogin =|usesSasl|authenticator\?|markAuth|PerIpMax\) > 0/,
      "packages/server/src/peer/InboundPeer.ts": /isRejected|step\._tag|#handshake|#service ===|#checked|message ===/,
      "packages/server/src/peer/PeerSwitch.ts": /isMember\(|maySend\(/,
      "packages/server/src/peer/PeerTunnel.ts": /isOpen =|if \(isOpen|step\._tag/,
      "packages/server/src/peer/rpc/Handlers.ts": /accepts\(|#isMember\(/,
      "packages/server/src/registry/RegistryServer.ts":
        /principal =|principalOf|usesSasl|certificate\b|origin|isForeignHost|registry\.respond/,
      "packages/server/src/security/InProcessClient.ts": /\(user\)|user\?|=== LOCAL_HOST|=== nodeId/,
      "packages/server/src/security/NodeClient.ts": /user\b|secret/
    },
    tests: ["packages/server/test/security/ports/*.test.ts"]
  },
  protection: {
    sources: ["packages/server/src/config/Protection.ts"],
    parts: {
      "packages/admin/src/transport/LocalKey.ts": /mode &|proofOf|createHmac/,
      "packages/embedded/src/broker/GeneratedKeys.ts": /newKey|\{16,\}|accepted|challenge/,
      "packages/cli/src/settings/PeerChecks.ts": /isExposed|restrictsClients|SECRET_BYTES_MIN\)/
    },
    tests: [
      "packages/cli/test/settings/{PeerChecks,Protection,KafkaCluster}.test.ts",
      "packages/embedded/test/GeneratedKeys.test.ts"
    ]
  },
  "registry-access": {
    sources: [],
    parts: {
      ...Object.fromEntries(
        ["Call", "Router", "SchemaRoutes", "SubjectRoutes", "Views"].map((name) => [
          `packages/schemas/src/registry/${name}.ts`,
          /permissions\.|mayRead|\.subject\("|scope\w*\(call, "/
        ])
      ),
      "packages/server/src/registry/Registry.ts": /isForwarded/
    },
    tests: [
      "packages/schemas/test/registry/{Permissions,Routes}.test.ts",
      "packages/server/test/registry/SchemaWriter.test.ts"
    ]
  },
  // These lines apply the decisions of the targets above, so their tests need a whole node.
  enforcement: {
    sources: [],
    parts: {
      "packages/server/src/admin/AdminServer.ts": /INSPECT|user === undefined \? ofNode/,
      "packages/server/src/admin/caller/InternalClient.ts": /isDenial =|isUser/,
      "packages/server/src/admin/calls/UserCalls.ts":
        /INSPECT : CONTROL|user\.isValid|allows\(need|missing ===|onDenial \}/,
      "packages/server/src/admin/handlers/AdminHandlers.ts": /const (unrestricted|allows)/,
      "packages/server/src/admin/handlers/GroupHandlers.ts": /allows\(|visibleTo|readable\.has|sumDeliveries\(/,
      "packages/server/src/admin/handlers/PlanHandlers.ts": /user\?\.principal|FOR_USER\}|const own = user/,
      "packages/server/src/admin/handlers/TopicHandlers.ts": /allows\(/,
      "packages/server/src/admin/handlers/TopicUsage.ts": /mayDescribe\(/,
      "packages/server/src/admin/handlers/TransactionHandlers.ts": /allows\(/,
      "packages/server/src/handlers/Handlers.ts": /guarded\(|beforeGuard/,
      "packages/server/src/handlers/ValidateRequest.ts": /GUARDS|audit:|validator\.handle/,
      "packages/server/src/handlers/fetch/FetchRead.ts": /accessError/,
      "packages/server/src/handlers/fetch/PendingFetch.ts": /readAccessCheck/,
      "packages/server/src/handlers/groups/68_ConsumerGroupHeartbeat.ts": /asker/,
      "packages/server/src/handlers/produce/ImportCall.ts": /denied/,
      "packages/server/src/handlers/produce/PendingProduce.ts": /#rejection|#accessError|rejected !==/,
      "packages/server/src/handlers/share/ShareHandler.ts": /mayRead/,
      "packages/server/src/network/AdminPort.ts": /clientAuthOf/,
      "packages/server/src/registry/RegistryLayers.ts": /wanted|requiresTls|hostNames = /,
      "packages/server/src/registry/Registry.ts": /logSchemaChange|withPermissions/,
      "packages/server/src/security/InProcessClient.ts": /user\?/
    },
    tests: ["test/smoke/{permissions,revocation}.test.ts", "packages/server/test/admin/access/Permissions.test.ts"]
  },
  logins: {
    sources: [
      "packages/core/src/security/ScramMessages.ts",
      "packages/server/src/security/{Authentication,FixedUsers,HttpLogin,KeySet,Mechanism,OAuthBearer,Plain,SaslSession,Scram,Users}.ts",
      "packages/server/src/peer/PeerAuthentication.ts",
      "packages/platform/src/crypto/{ScramKeys,StoredSecrets}.ts"
    ],
    parts: {
      "packages/client/src/connection/ClientLogin.ts": /parsed|signature/,
      "packages/platform/src/crypto/Secret.ts": /sameHash|timingSafeEqual|keyedHash/
    },
    tests: [
      "packages/core/test/security/ScramMessages.test.ts",
      "packages/server/test/{security/logins/*,handlers/access/RegistryLogin,peer/PeerAuthentication}.test.ts"
    ]
  },
  "delegation-tokens": {
    sources: ["packages/server/src/{access/DelegationTokens,handlers/security/*DelegationToken}.ts"],
    parts: { "packages/core/src/security/Credentials.ts": /partiesTo|hasExpired|maxMs/ },
    tests: ["packages/server/test/handlers/security/38_CreateDelegationToken.test.ts"]
  },
  "admin-access": {
    sources: [
      "packages/server/src/admin/{caller/Permissions,calls/Login,handlers/AllowedCalls,http/{Guard,RequestPlaces}}.ts"
    ],
    parts: {
      "packages/core/src/security/Denial.ts": /Operation\[|kind ===/,
      "packages/server/src/admin/AdminServer.ts":
        /"private"|KEY_ONLY\)|rejection|claim ===|asksForLogin|node === undefined\) return yield/,
      "packages/server/src/admin/calls/UserCalls.ts": /expiresMs|\(changes/
    },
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
      "packages/core/src/{memory/{MemoryAccount,DisplayCache,RecentAdders},metadata/{Footprint,MetadataMemory},group/GroupMemory}.ts",
      "packages/server/src/metadata/ProposalRoom.ts"
    ],
    tests: [
      "packages/core/test/{memory/*,metadata/{Footprint,MetadataMemory},group/GroupMemory}.test.ts",
      "packages/server/test/{coordinator/ShardLoads,metadata/ProposalRoom}.test.ts",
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
      "packages/client/src/{jobs/{Tasks,Exposure},admin/{Visibility,AskingFirst,Permitted}}.ts",
      "packages/plans/src/{engine/Permissions,kinds/SchemaAccess}.ts",
      "packages/core/src/{security/FilteredLists,admin/Needs,text/Command}.ts"
    ],
    parts: { "packages/client/src/consume/GroupLagTimes.ts": /AuthorizedOperations|Operation\.READ/ },
    tests: [
      "packages/client/test/{jobs/{Tasks,Exposure},admin/{Visibility,AskingFirst,Permitted},consume/GroupLagTimes}.test.ts",
      "packages/plans/test/kinds/SchemaAccess.test.ts",
      "packages/core/test/{security/FilteredLists,admin/Needs,text/Command}.test.ts"
    ]
  },
  trust: {
    sources: ["packages/platform/src/net/{TrustStore,ChainCheck}.ts"],
    tests: ["packages/platform/test/net/TrustStore.test.ts"]
  }
}
