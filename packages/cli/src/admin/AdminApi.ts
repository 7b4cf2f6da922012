/**
 * Everything that a program can ask a node for, as types of their own: who uses them needs no other package.
 *
 * They say the same as the contract (`core/admin`); a test compares the two.
 */

export interface NodeAddress {
  readonly node: number
  /** Where clients connect: `host:port`. */
  readonly kafka: string
  /** Its admin port, where it has one. */
  readonly admin?: string | undefined
  /** The controller has not heard of it for a session. */
  readonly fenced: boolean
}

export interface Status {
  readonly version: string
  readonly node: number
  readonly clusterId: string
  readonly startedAtMs: number
  /** The time of the node's own clock. */
  readonly nowMs: number
  readonly durability: "durable" | "ephemeral" | "unsafe-no-fsync"
  /** This one included. */
  readonly nodes: ReadonlyArray<NodeAddress>
}

export interface ClusterNode {
  readonly node: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  readonly alive: boolean
  /** Partitions that it leads, and replicas that it has. */
  readonly leads: number
  readonly replicas: number
}

export interface Cluster {
  readonly clusterId: string
  /** -1: nobody, for now. */
  readonly controller: number
  readonly nodes: ReadonlyArray<ClusterNode>
  readonly topics: number
  readonly partitions: number
  /** The verdict of `cluster status`. Absent in responses from older releases, as is `problems`. */
  readonly healthy?: boolean | undefined
  /** Which node is sick and why: at most 1,000. */
  readonly problems?:
    | ReadonlyArray<{
        readonly node: number
        readonly kind: string
        readonly message: string
        readonly topic?: string | undefined
        readonly partition?: number | undefined
      }>
    | undefined
  /** Partitions that reject writes (leader -1: none), then under-replicated ones: at most 1,000. */
  readonly trouble: ReadonlyArray<{
    readonly topic: string
    readonly partition: number
    readonly leader: number
    readonly replicas: ReadonlyArray<number>
    readonly inSync: ReadonlyArray<number>
    readonly rejectsWrites?: boolean | undefined
    readonly behind?: ReadonlyArray<number> | undefined
  }>
  readonly troubleLeftOut: number
  /** Under way; null where the cluster does not tell. */
  readonly moves: ReadonlyArray<{
    readonly topic: string
    readonly partition: number
    readonly adding: ReadonlyArray<number>
    readonly removing: ReadonlyArray<number>
  }> | null
}

export interface TopicSummary {
  readonly topic: string
  readonly id: string
  readonly internal: boolean
  readonly partitions: number
  readonly replicationFactor: number
  readonly underReplicated: number
  readonly offline: number
  /** What its replicas on the asked node take. */
  readonly bytesHere: number
}

export interface Topic {
  readonly topic: string
  readonly id: string
  readonly internal: boolean
  readonly partitions: ReadonlyArray<{
    readonly partition: number
    /** -1: nobody. */
    readonly leader: number
    readonly leaderEpoch: number
    readonly replicas: ReadonlyArray<number>
    readonly inSync: ReadonlyArray<number>
    /** Null while nobody leads. */
    readonly startOffset: number | null
    readonly endOffset: number | null
  }>
  /** Only what was set for this topic. */
  readonly configs: Readonly<Record<string, string>>
}

export interface ConfigResource {
  readonly kind: "topic" | "broker" | "group"
  /** Of a broker its id, or "" for the defaults of all brokers. */
  readonly name: string
}

export interface ConfigValue {
  readonly name: string
  /** Null where it is secret. */
  readonly value: string | null
  readonly source: "topic" | "broker" | "all brokers" | "node settings" | "group" | "default"
  readonly type: string
  readonly readOnly: boolean
  readonly doc: string | null
}

export interface GroupSummary {
  readonly group: string
  readonly type: string
  readonly state: string
  readonly lag?: number | undefined
}

export interface Group {
  readonly group: string
  readonly type: string
  readonly state: string
  readonly assignor: string
  readonly members: ReadonlyArray<{
    readonly member: string
    readonly clientId: string
    readonly host: string
    readonly partitions: number
  }>
  readonly positions: ReadonlyArray<{
    readonly topic: string
    readonly partition: number
    /** Null: nothing yet. */
    readonly committed: number | null
    readonly end: number
    readonly lag: number | null
    readonly member: string | null
  }>
}

/** `shift`: from where it is, forwards or backwards. `timeMs`: the first record from then on, since 1970. */
export type ResetTo =
  | "earliest"
  | "latest"
  | { readonly offset: number }
  | { readonly shift: number }
  | { readonly timeMs: number }

export interface Refused {
  readonly topic: string
  readonly partition: number
  readonly reason: string
}

export interface Spreading {
  /** How many partitions are to get other replicas; `cluster` shows what still moves. */
  readonly moves: number
  readonly refused: ReadonlyArray<Refused>
}

export interface Quorum {
  /** The controller. -1: nobody, for now. */
  readonly leader: number
  readonly voters: ReadonlyArray<number>
  readonly observers: ReadonlyArray<number>
}

export interface TransactionSummary {
  readonly transactionalId: string
  /** Kafka's name: `Empty`, `Ongoing`, `CompleteCommit`, … */
  readonly state: string
  readonly producerId: number
}

export interface Transaction extends TransactionSummary {
  readonly producerEpoch: number
  /** Null: it has begun none. */
  readonly startedAtMs: number | null
  readonly timeoutMs: number
  readonly topics: ReadonlyArray<{ readonly topic: string; readonly partitions: ReadonlyArray<number> }>
}

/** Where a transaction begins in a partition. */
export interface TransactionPlace {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface AclAsked {
  /** `User:alice`; `User:*` is everybody. */
  readonly principal: string
  readonly operation:
    | "all"
    | "read"
    | "write"
    | "create"
    | "delete"
    | "alter"
    | "describe"
    | "cluster-action"
    | "describe-configs"
    | "alter-configs"
    | "idempotent-write"
    | "create-tokens"
    | "describe-tokens"
    | "two-phase-commit"
  readonly resourceType: "topic" | "group" | "cluster" | "transactional-id" | "delegation-token" | "user"
  /** `*` is every one; the cluster is called `kafka-cluster`. */
  readonly resourceName: string
  /** Default `allow`. */
  readonly permission?: Acl["permission"] | undefined
  /** Default `literal`. */
  readonly patternType?: Acl["patternType"] | undefined
  /** Default `*`. */
  readonly host?: string | undefined
}

export interface Acl extends AclAsked {
  readonly permission: "allow" | "deny"
  readonly patternType: "literal" | "prefixed"
  readonly host: string
}

export interface RecordHeader {
  readonly name: string
  readonly value: string | null
  /** The exact bytes, if they are not valid UTF-8. When a record is written, it takes precedence over `value`. */
  readonly valueBase64?: string | undefined
}

export interface RecordView {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
  readonly key: string | null
  readonly value: string | null
  /** Which of the two are no text, and stand here in base64. */
  readonly base64?: ReadonlyArray<"key" | "value"> | undefined
  readonly headers: ReadonlyArray<RecordHeader>
  /** Of the whole value, of which `value` may be the beginning only. */
  readonly valueBytes: number
}

/** `last`: so many records before the end of each partition. */
export type ReadFrom =
  | "earliest"
  | "latest"
  | { readonly offset: number }
  | { readonly last: number }
  | { readonly timeMs: number }

export interface RecordsAsked {
  readonly topic: string
  /** Absent: all. */
  readonly partitions?: ReadonlyArray<number> | undefined
  /** Default: `earliest`, and `latest` with `follow`. */
  readonly from?: ReadFrom | undefined
  /** Goes on with what comes, instead of ending at the end. */
  readonly follow?: boolean | undefined
  /** Only those with this text in key, value or a header, whatever its case. */
  readonly search?: string | undefined
  readonly limit?: number | undefined
  /** Longer values are cut. Default 65,536. */
  readonly valueBytesMax?: number | undefined
}

export interface RecordToWrite {
  readonly key?: string | null | undefined
  /** Null deletes the key in a compacted topic. */
  readonly value: string | null
  readonly base64?: ReadonlyArray<"key" | "value"> | undefined
  readonly headers?: ReadonlyArray<RecordHeader> | undefined
  /** Absent: that of the key, as Kafka's clients choose it. */
  readonly partition?: number | undefined
}

export interface TraceSpan {
  readonly name: string
  /** A sentence for people. */
  readonly text: string
  readonly node: number
  /** Who was at work: a fiber, a disk, another node, the client. */
  readonly by: string
  /** Milliseconds after the request had been read; negative where it may have waited before. */
  readonly fromMs: number
  readonly toMs: number
  /** `stage`: one follows the other. `replica`: what another node did meanwhile. `pause`: what stood still meanwhile. */
  readonly kind: "stage" | "replica" | "pause"
}

export interface Trace {
  readonly id: string
  readonly node: number
  /** Kafka's name: `Produce`, `Fetch`, `JoinGroup`, … */
  readonly api: string
  readonly atMs: number
  readonly durationMs: number
  /** Kafka's name of the error; null where there was none. */
  readonly error: string | null
  readonly clientId: string | null
  readonly correlationId: number
  readonly topic: string | null
  readonly partition: number | null
  /** Behind the last record that it wrote. */
  readonly endOffset: number | null
  readonly requestBytes: number
  readonly traceparent: string | null
  /** What took most of the time, as a sentence. */
  readonly cause: string
  readonly spans: ReadonlyArray<TraceSpan>
}

export interface TracesAsked {
  /** `slowest` (default) and `failed` reach back an hour, `last` over the newest 2,048 requests. */
  readonly order?: "slowest" | "last" | "failed" | undefined
  readonly api?: string | undefined
  readonly topic?: string | undefined
  /** Only requests of the last so many milliseconds. */
  readonly sinceMs?: number | undefined
  /** Default 10, at most 200. */
  readonly limit?: number | undefined
  /** Those of all nodes that the asked one can reach, not only its own. */
  readonly everywhere?: boolean | undefined
}

/** Milliseconds after the records had come to the follower. */
export interface ReplicaWrite {
  readonly writtenMs: number
  readonly durableMs: number
  readonly pauses: ReadonlyArray<{ readonly name: string; readonly fromMs: number; readonly toMs: number }>
}

export interface ClusterEvent {
  readonly id: number
  readonly atMs: number
  readonly node: number
  /** `leader-changed`, `rebalanced`, `slow-request`, `fiber-restarted`, `node-lost`, …; newer nodes may know more. */
  readonly kind: string
  readonly text: string
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly group?: string | undefined
  /** The node that it is about. */
  readonly subject?: number | undefined
  readonly fiber?: string | undefined
  readonly api?: string | undefined
  readonly durationMs?: number | undefined
}

export interface FiberView {
  readonly id: number
  readonly name: string
  readonly part: string
  readonly parent: string | null
  readonly status: "running" | "waiting" | "restarting" | "given up"
  readonly waitsFor: string | null
  readonly sinceMs: number
  /** Messages that wait for it. */
  readonly mailbox: number | null
  readonly restarts: number
  readonly lastFailure: { readonly cause: string; readonly agoMs: number } | null
}

export interface Fibers {
  readonly parts: ReadonlyArray<{
    readonly part: string
    readonly fibers: number
    readonly mailbox: number
    readonly restarts: number
  }>
  readonly fibers: ReadonlyArray<FiberView>
  readonly leftOut: number
}

export interface Metric {
  readonly name: string
  readonly kind: "counter" | "gauge" | "histogram"
  readonly help: string
  readonly samples: ReadonlyArray<{
    readonly labels: Readonly<Record<string, string>>
    /** Of a histogram: how many values there were. */
    readonly value: number
    readonly sum?: number | undefined
    /** How many values were not above each bound; the last one has none. */
    readonly buckets?: ReadonlyArray<{ readonly atMost: number | null; readonly count: number }> | undefined
  }>
}

/** Of a list that may be long: `search` is a part of the name, `limit` is 100 unless given. */
export interface Page {
  readonly search?: string | undefined
  readonly limit?: number | undefined
}

/**
 * One node's admin port. Promises reject with an `AdminError`; streams end when they are left (`break`), and what they bring is not
 * asked for faster than it is taken.
 */
export interface AdminApi {
  readonly status: () => Promise<Status>
  readonly cluster: () => Promise<Cluster>

  readonly topics: (asked?: Page) => Promise<{ readonly topics: ReadonlyArray<TopicSummary>; readonly leftOut: number }>
  readonly topic: (asked: { readonly topic: string }) => Promise<Topic>
  readonly createTopic: (topic: {
    readonly topic: string
    readonly partitions?: number | undefined
    readonly replicationFactor?: number | undefined
    readonly configs?: Readonly<Record<string, string>> | undefined
  }) => Promise<{ readonly partitions: number; readonly replicationFactor: number }>
  readonly deleteTopic: (asked: { readonly topic: string }) => Promise<void>
  /** `partitions`: how many it has afterwards. */
  readonly addPartitions: (asked: { readonly topic: string; readonly partitions: number }) => Promise<void>

  readonly configs: (asked: ConfigResource) => Promise<ReadonlyArray<ConfigValue>>
  /** All changes apply, or none. `reset`: back to their defaults. */
  readonly alterConfigs: (
    asked: ConfigResource & {
      readonly set?: Readonly<Record<string, string>> | undefined
      readonly reset?: ReadonlyArray<string> | undefined
    }
  ) => Promise<void>

  readonly groups: (
    asked?: Page & { readonly lag?: boolean | undefined }
  ) => Promise<{ readonly groups: ReadonlyArray<GroupSummary>; readonly leftOut: number }>
  readonly group: (asked: { readonly group: string }) => Promise<Group>
  /** While the group has no members. `dryRun` says what would be, and changes nothing. */
  readonly resetGroup: (asked: {
    readonly group: string
    readonly to: ResetTo
    readonly topics?:
      | ReadonlyArray<{ readonly topic: string; readonly partitions?: ReadonlyArray<number> | undefined }>
      | undefined
    readonly dryRun?: boolean | undefined
  }) => Promise<
    ReadonlyArray<{
      readonly topic: string
      readonly partition: number
      readonly from: number | null
      readonly to: number
    }>
  >
  readonly deleteGroup: (asked: { readonly group: string }) => Promise<void>

  /** Gives partitions these replicas, the first of which is to lead; null stops the move. Answers what was refused. */
  readonly reassign: (asked: {
    readonly topic: string
    readonly partitions?: ReadonlyArray<number> | undefined
    readonly replicas: ReadonlyArray<number> | null
  }) => Promise<ReadonlyArray<Refused>>
  /** Lets the first replica of each partition lead again. Answers those that could not. */
  readonly electPreferred: () => Promise<ReadonlyArray<Refused>>

  /** For one that will not come back. Refused while it lives or has replicas. */
  readonly forgetNode: (asked: { readonly node: number }) => Promise<void>
  /** Who votes on the metadata, and who leads it. */
  readonly quorum: () => Promise<Quorum>
  /** Takes the node in when it is there. An observer never votes. */
  readonly addNode: (asked: { readonly node: number; readonly observer?: boolean | undefined }) => Promise<void>
  /** Begins to move what it has to the others; then it leaves. Refused where they are too few, unless `fewerReplicas`. */
  readonly removeNode: (asked: { readonly node: number; readonly fewerReplicas?: boolean | undefined }) => Promise<void>
  /** Asks a voter to become the controller; `quorum` shows whether it has. */
  readonly transferLeadership: (asked: { readonly node: number }) => Promise<void>
  /** Gives each node its share of the replicas. */
  readonly spreadReplicas: () => Promise<Spreading>
  readonly setReplicationFactor: (asked: {
    readonly topic: string
    readonly replicationFactor: number
  }) => Promise<Spreading>

  readonly transactions: (
    asked?: Page
  ) => Promise<{ readonly transactions: ReadonlyArray<TransactionSummary>; readonly leftOut: number }>
  readonly transaction: (asked: { readonly transactionalId: string }) => Promise<Transaction>
  /** Open in a partition of which their coordinator knows nothing, and silent for `olderThanMs` (15 minutes). */
  readonly hangingTransactions: (asked?: {
    readonly olderThanMs?: number | undefined
  }) => Promise<ReadonlyArray<TransactionPlace & { readonly producerId: number }>>
  /** Ends one that hangs. Refused for one that its coordinator will end. */
  readonly abortTransaction: (asked: TransactionPlace) => Promise<void>

  readonly users: () => Promise<ReadonlyArray<{ readonly user: string; readonly mechanisms: ReadonlyArray<string> }>>
  /** Adds the user, or gives one that is there another password. It travels as it is: between machines use `https://`. */
  readonly setPassword: (asked: { readonly user: string; readonly password: string }) => Promise<void>
  readonly deleteUser: (asked: { readonly user: string }) => Promise<void>
  readonly acls: (asked?: { readonly principal?: string | undefined }) => Promise<ReadonlyArray<Acl>>
  readonly createAcls: (asked: { readonly acls: ReadonlyArray<AclAsked> }) => Promise<void>
  /** Exactly these: none is a filter. Answers those that were there. */
  readonly deleteAcls: (asked: { readonly acls: ReadonlyArray<AclAsked> }) => Promise<ReadonlyArray<Acl>>

  readonly records: (asked: RecordsAsked) => AsyncIterable<RecordView>
  readonly produce: (asked: {
    readonly topic: string
    readonly records: ReadonlyArray<RecordToWrite>
  }) => Promise<ReadonlyArray<{ readonly partition: number; readonly offset: number }>>

  /** Everything below `offset` goes; without one, all that there is. Answers the first offset that is left. */
  readonly deleteRecords: (asked: {
    readonly topic: string
    readonly partition: number
    readonly offset?: number | undefined
  }) => Promise<{ readonly startOffset: number }>

  readonly traces: (asked?: TracesAsked) => Promise<ReadonlyArray<Trace>>
  readonly followTraces: (asked?: {
    readonly api?: string | undefined
    readonly topic?: string | undefined
    readonly slowerThanMs?: number | undefined
  }) => AsyncIterable<Trace>
  /** What the node, as a follower, did for writes of others; null where it does not remember. Traces have it already. */
  readonly replicaWrites: (asked: {
    readonly node: number
    readonly writes: ReadonlyArray<{ readonly stream: number; readonly endOffset: number }>
  }) => Promise<ReadonlyArray<ReplicaWrite | null>>
  /** What happens from now on, after the `last` so many of before. `follow: false` ends there. */
  readonly events: (asked?: {
    readonly kinds?: ReadonlyArray<string> | undefined
    readonly last?: number | undefined
    readonly follow?: boolean | undefined
  }) => AsyncIterable<ClusterEvent>
  readonly fibers: (asked?: Page) => Promise<Fibers>
  readonly metrics: (asked?: {
    readonly search?: string | undefined
  }) => Promise<{ readonly atMs: number; readonly metrics: ReadonlyArray<Metric> }>

  /** The nodes of `cluster dev`; null where the cluster is none. */
  readonly devNodes: () => Promise<ReadonlyArray<{
    readonly node: number
    readonly state: "starting" | "ready" | "paused" | "cut" | "stopped"
  }> | null>
  /** Breaks a node of `cluster dev`, or mends it. `cut`: off the network between the nodes. Answers what is now. */
  readonly devOrder: (asked: {
    readonly node: number
    readonly action: "kill" | "pause" | "resume" | "restart" | "cut" | "mend"
  }) => Promise<{ readonly sentence: string }>
}

/**
 * - `InvalidInput`, `NotFound`: what was asked for makes no sense, or is not there
 * - `Unavailable`: not now; `Unreachable`: nobody answers there
 * - `Unauthorized`: the key is missing or wrong; `Forbidden`: who asks may not
 * - `Unsupported`: the node is older than this program, and does not know the call
 * - `Defect`: a fault of the node, which its log explains
 */
export type AdminErrorTag =
  | "InvalidInput"
  | "NotFound"
  | "Unavailable"
  | "Unreachable"
  | "Unauthorized"
  | "Forbidden"
  | "Unsupported"
  | "Defect"

/** One member for each tag, so that `switch (error._tag)` and Effect's `catchTag` know them. */
export type AdminError = { readonly [Tag in AdminErrorTag]: Error & { readonly _tag: Tag } }[AdminErrorTag]
