/**
 * The permissions for the schema registry and the admin API.
 *
 * The registry's rows are grouped by the operations in Confluent's "Supported Operations and Schema Registry Resources".
 * Kafka's ACLs have other operations, so docs/schema-registry.md defines the mapping. Comments name the differences.
 */
import { type Fixture, SCHEMA, type Step } from "./Fixture.ts"
import type { Needs } from "./Grants.ts"

export interface RegistryRow {
  /** The method and the URL, in which SUBJECT, ID and GUID are placeholders. */
  readonly line: string
  readonly needs: Needs
  readonly variant?: string
  readonly given?: ReadonlyArray<Step>
  readonly body?: (f: Fixture) => object
  readonly changes?: boolean
  /** Whether the response is a list, which omits the subject instead of failing. */
  readonly lists?: boolean
}

const rows = (needs: Needs, lines: ReadonlyArray<string>, details: Partial<RegistryRow> = {}): Array<RegistryRow> =>
  lines.map((line) => ({ line, needs, given: ["schema"], ...details }))

const body = () => ({ schema: SCHEMA })
const referring = (f: Fixture) => ({
  schema: '["Order"]',
  references: [{ name: "Order", subject: f.reference, version: 1 }]
})
const asRoot =
  (line: string, value: object): Step =>
  (f) =>
    f.node.registryAs("root").call(line, value)
const changes = true
const REGISTER = ["POST /subjects/SUBJECT/versions"]
const CHECK = ["POST /compatibility/subjects/SUBJECT/versions", "POST /compatibility/subjects/SUBJECT/versions/1"]
const [OF_SUBJECT, OF_CLUSTER] = [["ALTER_CONFIGS subject"], ["ALTER_CONFIGS cluster"]] as const

export const REGISTRY_ROWS: ReadonlyArray<RegistryRow> = [
  ...rows([], ["GET /", "GET /schemas/types", "GET /v1/metadata/id", "GET /v1/metadata/deployment"]),
  // GLOBAL_READ. Here, the lists are filtered by subject.
  ...rows(["DESCRIBE subject"], ["GET /subjects"], { lists: true }),
  ...rows(["DESCRIBE subject"], ["GET /contexts"], { lists: true, given: ["context", "schema"] }),
  ...rows(["READ subject"], ["GET /schemas"], { lists: true }),
  // SUBJECT_READ. Here, DESCRIBE is enough for the version numbers.
  ...rows(["DESCRIBE subject"], ["GET /subjects/SUBJECT/versions"]),
  ...rows(
    ["READ subject"],
    [
      "GET /subjects/SUBJECT/versions/1",
      "GET /subjects/:.:SUBJECT/versions/latest",
      "GET /contexts/:.:/subjects/SUBJECT/versions/1",
      "GET /subjects/SUBJECT/versions/1/schema",
      "GET /subjects/SUBJECT/versions/1/referencedby",
      "GET /subjects/SUBJECT/metadata"
    ]
  ),
  ...rows(["READ subject"], ["POST /subjects/SUBJECT"], { body }),
  // SCHEMA_READ
  ...rows(
    ["READ subject"],
    [
      "GET /schemas/ids/ID",
      "GET /schemas/ids/ID/schema?subject=SUBJECT",
      "GET /schemas/ids/ID/subjects",
      "GET /schemas/ids/ID/versions",
      "GET /schemas/guids/GUID",
      "GET /schemas/guids/GUID/ids"
    ]
  ),
  // SUBJECT_WRITE. Here, a request needs READ on each schema that its response could reveal, and a check needs only that.
  ...rows(["WRITE subject"], REGISTER, { given: [], body, changes }),
  ...rows(["WRITE subject"], REGISTER, { variant: "repeated", body }),
  ...rows(["WRITE subject", "READ reference"], REGISTER, {
    variant: "with a reference",
    given: ["reference"],
    body: referring,
    changes
  }),
  ...rows(["WRITE subject", "READ subject"], REGISTER, {
    variant: "without a schema",
    body: () => ({ metadata: { properties: { a: "b" } } }),
    changes
  }),
  ...rows(["READ subject"], CHECK, { body }),
  ...rows(["READ subject", "READ reference"], CHECK.slice(1), {
    variant: "with a reference",
    given: ["schema", "reference"],
    body: referring
  }),
  // SUBJECT_DELETE
  ...rows(["DELETE subject"], ["DELETE /subjects/SUBJECT", "DELETE /subjects/SUBJECT/versions/1"], { changes }),
  // SUBJECT_COMPATIBILITY_READ
  ...rows(["DESCRIBE subject"], ["GET /config/SUBJECT", "GET /mode/SUBJECT"], { given: ["config", "mode"] }),
  // SUBJECT_COMPATIBILITY_WRITE. Here, an import also needs the global permission, because it chooses ids.
  ...rows(OF_SUBJECT, ["PUT /config/SUBJECT"], { body: () => ({ compatibility: "NONE" }), changes }),
  ...rows(OF_SUBJECT, ["PUT /mode/SUBJECT"], { body: () => ({ mode: "READONLY" }), changes }),
  ...rows([...OF_SUBJECT, ...OF_CLUSTER], ["PUT /mode/SUBJECT"], {
    variant: "for an import",
    given: [],
    body: () => ({ mode: "import" }),
    changes
  }),
  ...rows(OF_SUBJECT, ["DELETE /config/SUBJECT"], { given: ["config"], changes }),
  ...rows(OF_SUBJECT, ["DELETE /mode/SUBJECT"], { given: ["mode"], changes }),
  // GLOBAL_COMPATIBILITY_READ. Here, every user has it.
  ...rows([], ["GET /config", "GET /mode"]),
  // GLOBAL_COMPATIBILITY_WRITE
  ...rows(OF_CLUSTER, ["PUT /config", "PUT /config/:.SUBJECT:"], {
    given: [asRoot("PUT /config", { compatibility: "FULL" })],
    body: () => ({ compatibility: "BACKWARD" }),
    changes
  }),
  ...rows(OF_CLUSTER, ["DELETE /config"], { given: [asRoot("PUT /config", { compatibility: "FULL" })], changes }),
  ...rows(OF_CLUSTER, ["PUT /mode"], { given: [], body: () => ({ mode: "READWRITE" }), changes }),
  ...rows(OF_CLUSTER, ["DELETE /mode"], { given: [asRoot("PUT /mode", { mode: "READWRITE" })], changes }),
  ...rows(OF_CLUSTER, ["DELETE /contexts/empty"])
]

/** These admin calls change nothing, so they also accept GET. */
export const ADMIN_READS: ReadonlyArray<string> = `
  Status Cluster Topics Topic Configs Groups Group Quorum Transactions Transaction HangingTransactions Users Acls
  CheckTransactions
  TestAcl DelegationTokens Quotas DiskUsage Features Producers Records SchemaRegistry Subjects Subject SchemaVersion
  SchemaById Traces FollowTraces ClusterTraces FollowClusterTraces RecordRanges ScanRecords RecordWay TraceWays
  ClusterEvents ClusterFibers ClusterMetrics ClusterLoad
  InFlight ReplicaWrites Events Fibers Metrics Throughput AllowedCalls DevNodes Jobs`.match(/\w+/g)!

export const ADMIN_POSTS: ReadonlyArray<string> = `
  CreateTopic DeleteTopic AddPartitions AlterConfigs ResetGroup DeleteGroup Reassign ElectPreferred ForgetNode AddNode
  RemoveNode TransferLeadership SpreadReplicas SetReplicationFactor AbortTransaction SetPassword DeleteUser CreateAcls
  TerminateTransaction
  DeleteAcls CreateDelegationToken RenewDelegationToken ExpireDelegationToken AlterQuotas DeleteOffsets ResetPartition
  UpdateFeature Produce ProduceWithSchema DeleteRecords CheckSchema RegisterSchema DeleteSubject DeleteSchemaVersion
  SetCompatibility DevOrder Redrive Discard SyncArchive FinishUpgrade Plan ApplyPlan CheckTopic AcceptClock
  ResendRecord`.match(/\w+/g)!
