/** The permissions that a user needs for each admin call. They are those of the Kafka and registry requests behind it. */
import type { AdminRpc } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Change } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { uncapitalize } from "effect/String"
import { type Fixture, SCHEMA, type Step } from "./Fixture.ts"
import type { Needs } from "./Grants.ts"

export interface AdminRow {
  readonly tag: AdminRpc["_tag"]
  /** The call of a plan. */
  readonly variant?: string
  readonly needs: Needs
  readonly given: ReadonlyArray<Step>
  readonly input: (f: Fixture) => object
  readonly changes?: boolean
  /** The text that the response omits instead of failing. */
  readonly lists?: (f: Fixture) => string
  /** Part of the error that a user with the permissions gets on this node. */
  readonly allowed?: string | undefined
}

const rows = (
  tags: AdminRow["tag"] | ReadonlyArray<AdminRow["tag"]>,
  needs: Needs,
  given: AdminRow["given"] = [],
  input: AdminRow["input"] = () => ({}),
  details: Partial<AdminRow> = {}
): Array<AdminRow> => [tags].flat().map((tag) => ({ tag, needs, given, input, ...details }))

const topic =
  (more = {}) =>
  (f: Fixture) => ({ topic: f.topic, ...more })
const group =
  (more = {}) =>
  (f: Fixture) => ({ group: f.group, ...more })
const subject =
  (more = {}) =>
  (f: Fixture) => ({ subject: f.subject, ...more })
const configs = (kind: "topic" | "group" | "broker", set?: object) => (f: Fixture) => ({
  kind,
  name: kind === "broker" ? "1" : f[kind],
  set
})
const acl = (f: Fixture) => ({
  principal: "User:other",
  operation: "read",
  resourceType: "group",
  resourceName: f.group
})
const user = (f: Fixture) => ({ user: f.topic, password: "password", iterations: 4_096 })
const asRoot =
  (tag: string, input: AdminRow["input"]): Step =>
  (f) =>
    f.node.adminAs("root").send(`POST /api/${tag}`, input(f))

const changes = { changes: true }
const [DESCRIBE, ALTER] = [["DESCRIBE cluster"], ["ALTER cluster"]] as const
const [TOPIC, RECORD, OFFSET] = [["topic"], ["topic", "record"], ["topic", "record", "offset"]] as const
const [SHARE, TRANSACTION] = [
  ["topic", "shareOffset"],
  ["topic", "producer", "transaction"]
] as const

const CALL_ROWS: ReadonlyArray<AdminRow> = [
  rows(["Status", "Cluster", "Features", "SchemaRegistry"], []),
  rows("AllowedCalls", [], [], () => ({ kind: "cluster", name: "" })),

  rows("Topics", ["DESCRIBE topic"], TOPIC, () => ({ records: true }), { lists: (f) => f.topic }),
  rows("Topics", ["DESCRIBE topic", "DESCRIBE cluster"], TOPIC, () => ({ diskUsage: true }), {
    lists: () => "diskBytes"
  }),
  rows("Topic", ["DESCRIBE topic"], TOPIC, topic()),
  rows("CreateTopic", [["CREATE topic", "CREATE cluster"]], [], topic(), changes),
  rows("CheckTopic", [["CREATE topic", "CREATE cluster"]], [], topic()),
  rows("DeleteTopic", ["DELETE topic"], TOPIC, topic(), changes),
  rows("AddPartitions", ["ALTER topic"], TOPIC, topic({ partitions: 2 }), changes),
  rows(["Records", "RecordRanges"], ["READ topic"], RECORD, topic()),
  rows("ScanRecords", ["READ topic"], RECORD, topic({ ranges: [{ partition: 0, startOffset: 0, endOffset: 1 }] })),
  rows("Produce", ["WRITE topic"], TOPIC, topic({ records: [{ value: "a" }] }), changes),
  rows(
    "ProduceWithSchema",
    ["WRITE topic", "READ subject"],
    ["topic", asRoot("RegisterSchema", subject({ schema: '"int"' }))],
    (f) => ({ topic: f.topic, records: [{ value: "1" }], valueSchema: { subject: f.subject } }),
    changes
  ),
  rows("ResendRecord", ["READ topic", "WRITE topic"], RECORD, topic({ partition: 0, offset: 0 }), changes),
  rows("DeleteRecords", ["DELETE topic"], RECORD, topic({ partition: 0 }), changes),
  rows("Configs", ["DESCRIBE_CONFIGS topic"], TOPIC, configs("topic")),
  rows("Configs", ["DESCRIBE_CONFIGS group"], [], configs("group")),
  rows("Configs", ["DESCRIBE_CONFIGS cluster"], [], configs("broker")),
  rows("AlterConfigs", ["ALTER_CONFIGS topic"], TOPIC, configs("topic", { "retention.ms": "-1" }), changes),

  rows("Groups", [["DESCRIBE group", "DESCRIBE cluster"]], OFFSET, (f) => ({ lag: true, search: f.group }), {
    lists: (f) => f.group
  }),
  rows("Groups", ["DESCRIBE group", "DESCRIBE topic"], OFFSET, topic({ lag: true }), { lists: (f) => f.group }),
  rows("Groups", ["DESCRIBE group", "DESCRIBE topic"], [...SHARE, "record"], (f) => ({ lag: true, search: f.group }), {
    lists: () => '"lag":1'
  }),
  rows("Group", ["DESCRIBE group"], OFFSET, group()),
  rows(
    "ResetGroup",
    ["READ group", "READ topic"],
    OFFSET,
    (f) => ({ group: f.group, to: "earliest", topics: [{ topic: f.topic }] }),
    changes
  ),
  rows("ResetGroup", ["DESCRIBE group"], OFFSET, group({ to: "earliest", dryRun: true })),
  rows("DeleteOffsets", ["DELETE group", "READ topic"], OFFSET, (f) => ({ group: f.group, topic: f.topic }), changes),
  rows("DeleteGroup", ["DELETE group"], OFFSET, group(), changes),
  rows(["Jobs", "Redrive"], ["DESCRIBE group"], OFFSET, group(), { allowed: "Only a share group has jobs" }),
  rows("Discard", ["DESCRIBE group"], OFFSET, group({ all: true }), { allowed: "Only a share group has jobs" }),

  rows("Transactions", ["DESCRIBE transaction"], ["producer"], undefined, { lists: (f) => f.transaction }),
  rows("Transaction", ["DESCRIBE transaction"], ["producer"], (f) => ({ transactionalId: f.transaction })),
  rows(["HangingTransactions", "CheckTransactions"], []),
  rows(
    "TerminateTransaction",
    ["WRITE transaction"],
    TRANSACTION,
    (f) => ({ transactionalId: f.transaction }),
    changes
  ),
  // The user cannot see the transactional id, which must not make the transaction look like a hanging one.
  rows(
    "AbortTransaction",
    [["ALTER cluster", "CLUSTER_ACTION cluster"], "READ topic"],
    TRANSACTION,
    topic({ partition: 0, offset: 0 }),
    { allowed: "is not hanging" }
  ),
  rows("Producers", ["READ topic"], TOPIC, topic({ partition: 0 })),

  rows(["Quorum", "Users", "Acls"], DESCRIBE),
  rows("DiskUsage", DESCRIBE, [], () => ({ node: 1 })),
  rows("Reassign", [...ALTER, "DESCRIBE topic"], TOPIC, topic({ replicas: [1] })),
  rows("SetReplicationFactor", [...ALTER, "DESCRIBE topic"], TOPIC, topic({ replicationFactor: 1 })),
  rows("ResetPartition", [...ALTER, "DESCRIBE topic"], TOPIC, topic({ partition: 0 }), { allowed: "Cannot reset" }),
  rows(["SpreadReplicas", "ElectPreferred"], ALTER),
  rows("FinishUpgrade", ALTER, [], () => ({})),
  rows("AcceptClock", ALTER, [], () => ({})),
  rows("SyncArchive", ALTER, [], () => ({}), { allowed: "has no archive" }),
  rows("TransferLeadership", ALTER, [], () => ({ node: 9 }), { allowed: "not part of a cluster" }),
  rows("ForgetNode", ALTER, [], () => ({ node: 9 }), { allowed: "not registered" }),
  rows("RemoveNode", ["ALTER_CONFIGS cluster"], [], () => ({ node: 8 }), { allowed: "not a member" }),
  rows("AddNode", ["ALTER_CONFIGS cluster"], [], () => ({ node: 9 })),
  rows("UpdateFeature", ALTER, [], () => ({ feature: "unknown", level: 1 }), { allowed: "INVALID_UPDATE_VERSION" }),
  rows("Quotas", ["DESCRIBE_CONFIGS cluster"]),
  rows(
    "AlterQuotas",
    ["ALTER_CONFIGS cluster"],
    [],
    (f) => ({ entity: { user: f.topic }, set: { producer_byte_rate: 9 } }),
    changes
  ),

  rows("SetPassword", ALTER, [], user, changes),
  rows("DeleteUser", ALTER, [asRoot("SetPassword", user)], (f) => ({ user: f.topic }), changes),
  rows("TestAcl", [...DESCRIBE, "DESCRIBE_CONFIGS cluster"], [], acl),
  rows("CreateAcls", ALTER, [], (f) => ({ acls: [acl(f)] }), changes),
  rows("DeleteAcls", ALTER, [asRoot("CreateAcls", (f) => ({ acls: [acl(f)] }))], (f) => ({ acls: [acl(f)] }), changes),
  rows("DelegationTokens", [["DESCRIBE token", "DESCRIBE_TOKENS user"]], ["token"], undefined, {
    lists: (f) => f.token
  }),
  rows("CreateDelegationToken", ["CREATE_TOKENS user"], [], (f) => ({ owner: f.user }), changes),
  rows("CreateDelegationToken", [], [], () => ({ owner: "User:guest" }), changes),
  rows(["RenewDelegationToken", "ExpireDelegationToken"], [], ["ownToken"], (f) => ({ tokenId: f.token }), changes),
  rows(["RenewDelegationToken", "ExpireDelegationToken"], [], ["token"], (f) => ({ tokenId: f.token }), {
    allowed: "no token has this id"
  }),

  rows("Subjects", ["DESCRIBE subject"], ["schema"], () => ({ latest: true }), { lists: (f) => f.subject }),
  rows("Subject", ["DESCRIBE subject"], ["schema"], subject()),
  rows("SchemaVersion", ["READ subject"], ["schema"], subject()),
  rows("SchemaById", ["READ subject"], ["schema"], (f) => ({ id: f.schema.id })),
  rows("CheckSchema", ["READ subject"], ["schema"], subject({ schema: SCHEMA })),
  rows("RegisterSchema", ["WRITE subject"], [], subject({ schema: SCHEMA }), changes),
  rows("DeleteSubject", ["DELETE subject"], ["schema"], subject(), changes),
  rows("DeleteSchemaVersion", ["DELETE subject"], ["schema"], subject({ version: 1 }), changes),
  rows("SetCompatibility", ["ALTER_CONFIGS subject"], ["schema"], subject({ compatibility: "NONE" }), changes),

  // Kafka's protocol has no equivalent of these.
  rows(["Traces", "ClusterTraces", "InFlight", "Fibers", "Metrics", "Throughput", "DevNodes"], DESCRIBE),
  rows(["FollowTraces", "FollowClusterTraces"], DESCRIBE, [], () => ({ api: "Nothing" }), { allowed: "Nothing" }),
  rows("ReplicaWrites", DESCRIBE, [], () => ({ node: 1, writes: [] })),
  rows("RecordWay", [...DESCRIBE, "READ topic"], RECORD, topic({ partition: 0, offset: 0 })),
  rows("TraceWays", [...DESCRIBE, "READ topic"], RECORD, topic({ traceId: "4bf92f3577b34da6a3ce929d0e0e4736" })),
  rows("Events", DESCRIBE, [], () => ({ follow: false })),
  rows(["ClusterEvents", "ClusterFibers", "ClusterMetrics", "ClusterLoad"], DESCRIBE),
  rows("DevOrder", ALTER, [], () => ({ node: 1, action: "kill" }), { allowed: "Only the nodes of" })
].flat()

/** A plan needs the permissions of its call. A registry checks them only when the plan is applied. */
function planRowsOf(row: AdminRow): ReadonlyArray<AdminRow> {
  const call = uncapitalize(row.tag)
  const isDryRun = call === "resetGroup" && !row.changes
  if (isDryRun || !Change.members.some(({ fields }) => fields.call.literal === call)) return []
  const change = (f: Fixture) => ({ ...row.input(f), call })
  const needs = row.given.includes("schema") ? [] : row.needs
  return [
    { ...row, tag: "Plan", variant: call, needs, input: change, changes: false },
    {
      ...row,
      tag: "ApplyPlan",
      variant: call,
      input: (f) => ({ id: crypto.randomUUID(), change: change(f), basis: {} })
    }
  ]
}

export const ADMIN_ROWS: ReadonlyArray<AdminRow> = [...CALL_ROWS, ...CALL_ROWS.flatMap(planRowsOf)]

/** Whether `core/admin/Needs.ts` has all needs of the row. Lists are filtered, and the registry checks subjects. */
export const isDecidedByNeeds = ({ lists, needs }: AdminRow): boolean =>
  lists === undefined && !needs.join().includes("subject")
