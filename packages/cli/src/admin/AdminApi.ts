/**
 * The types of the admin API. They are self-contained, so that a program that uses them needs no other package.
 *
 * They mirror the RPC schemas in `core/admin`; a test compares the two.
 */

export interface NodeAddress {
  readonly node: number
  /** The address for Kafka clients, as `host:port`. */
  readonly kafka: string
  /** The address of the node's admin port, if it has one. */
  readonly admin?: string | undefined
  /** Whether the node is fenced: the controller has received no heartbeat from it within the session timeout. */
  readonly fenced: boolean
}

export interface Status {
  readonly version: string
  readonly node: number
  readonly clusterId: string
  readonly startedAtMs: number
  /** The current time on the node's clock, in milliseconds since the Unix epoch. */
  readonly nowMs: number
  readonly durability: "durable" | "ephemeral" | "unsafe-no-fsync"
  /** All nodes of the cluster, including this one. */
  readonly nodes: ReadonlyArray<NodeAddress>
}

export interface ClusterNode {
  readonly node: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  readonly alive: boolean
  /** The number of partitions that the node leads. */
  readonly leads: number
  readonly replicas: number
}

export interface Cluster {
  readonly clusterId: string
  /** The controller's node id, or -1 if there is currently no controller. */
  readonly controller: number
  readonly nodes: ReadonlyArray<ClusterNode>
  readonly topics: number
  readonly partitions: number
  /** Whether `cluster status` reports the cluster as healthy. Older releases omit this field and `problems`. */
  readonly healthy?: boolean | undefined
  /** The problems of unhealthy nodes, at most 1,000. */
  readonly problems?:
    | ReadonlyArray<{
        readonly node: number
        readonly kind: string
        readonly message: string
        readonly topic?: string | undefined
        readonly partition?: number | undefined
      }>
    | undefined
  /**
   * Partitions that reject writes, followed by under-replicated partitions, at most 1,000 in total. `leader` is -1 if
   * there is no leader.
   */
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
  /** Reassignments in progress, or null if the cluster does not report them. */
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
  /** The size of the topic's replicas on the node that responded. */
  readonly bytesHere: number
}

export interface Topic {
  readonly topic: string
  readonly id: string
  readonly internal: boolean
  readonly partitions: ReadonlyArray<{
    readonly partition: number
    /** The leader's node id, or -1 if there is no leader. */
    readonly leader: number
    readonly leaderEpoch: number
    readonly replicas: ReadonlyArray<number>
    readonly inSync: ReadonlyArray<number>
    /** The log start offset. Both offsets are null while the partition has no leader. */
    readonly startOffset: number | null
    readonly endOffset: number | null
  }>
  /** The configs that are set on this topic, without defaults. */
  readonly configs: Readonly<Record<string, string>>
}

export interface ConfigResource {
  readonly kind: "topic" | "broker" | "group"
  /** The topic or group name, the broker id, or "" for the cluster-wide broker defaults. */
  readonly name: string
}

export interface ConfigValue {
  readonly name: string
  /** Null if the config is sensitive or has no value. */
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
    /** The committed offset, or null if the group has not committed one. */
    readonly committed: number | null
    readonly end: number
    readonly lag: number | null
    readonly member: string | null
  }>
}

/**
 * The target of an offset reset. `shift` moves the committed offset forward or, if negative, backward. `timeMs` selects
 * the first record at or after that time, in milliseconds since the Unix epoch.
 */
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
  /** The number of partitions to be reassigned. Call `cluster` to see which are still in progress. */
  readonly moves: number
  readonly refused: ReadonlyArray<Refused>
}

export interface Quorum {
  /** The controller's node id, or -1 if there is currently no controller. */
  readonly leader: number
  readonly voters: ReadonlyArray<number>
  readonly observers: ReadonlyArray<number>
}

export interface TransactionSummary {
  readonly transactionalId: string
  /** Kafka's name for the state, such as `Empty`, `Ongoing` or `CompleteCommit`. */
  readonly state: string
  readonly producerId: number
}

export interface Transaction extends TransactionSummary {
  readonly producerEpoch: number
  /** The start time of the transaction, or null if the producer has not started one. */
  readonly startedAtMs: number | null
  readonly timeoutMs: number
  readonly topics: ReadonlyArray<{ readonly topic: string; readonly partitions: ReadonlyArray<number> }>
}

/** The first offset of a transaction in a partition. */
export interface TransactionPlace {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface AclAsked {
  /** A principal such as `User:alice`. `User:*` matches all users. */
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
  /** The resource name. `*` matches all resources of the type. The cluster's name is `kafka-cluster`. */
  readonly resourceName: string
  /** Default: `allow`. */
  readonly permission?: Acl["permission"] | undefined
  /** Default: `literal`. */
  readonly patternType?: Acl["patternType"] | undefined
  /** Default: `*`. */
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
  /** The value's exact bytes, if they are not valid UTF-8. When you produce, this field overrides `value`. */
  readonly valueBase64?: string | undefined
}

export interface RecordView {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
  readonly key: string | null
  readonly value: string | null
  /** The fields that are not valid UTF-8 and are therefore base64-encoded. */
  readonly base64?: ReadonlyArray<"key" | "value"> | undefined
  readonly headers: ReadonlyArray<RecordHeader>
  /** The size of the whole value. `value` may be truncated. */
  readonly valueBytes: number
}

/** The position in each partition at which reading starts. `last` starts that many records before the end. */
export type ReadFrom =
  | "earliest"
  | "latest"
  | { readonly offset: number }
  | { readonly last: number }
  | { readonly timeMs: number }

export interface RecordsAsked {
  readonly topic: string
  /** The partitions to read. Default: all. */
  readonly partitions?: ReadonlyArray<number> | undefined
  /** The start position. Default: `earliest`, or `latest` with `follow`. */
  readonly from?: ReadFrom | undefined
  /** Whether to wait for new records instead of stopping at the end of the topic. */
  readonly follow?: boolean | undefined
  /** A case-insensitive text that the key, the value or a header must contain. */
  readonly search?: string | undefined
  readonly limit?: number | undefined
  /** The size at which values are truncated. Default: 65,536. */
  readonly valueBytesMax?: number | undefined
}

export interface RecordToWrite {
  readonly key?: string | null | undefined
  /** The value, or null for a tombstone, which deletes the key in a compacted topic. */
  readonly value: string | null
  readonly base64?: ReadonlyArray<"key" | "value"> | undefined
  readonly headers?: ReadonlyArray<RecordHeader> | undefined
  /** Default: chosen by hashing the key, as in Kafka's Java client. */
  readonly partition?: number | undefined
}

export interface TraceSpan {
  readonly name: string
  /** A short, human-readable label, such as "Waiting for fsync". */
  readonly text: string
  readonly node: number
  /** The component that did the work: a fiber, a disk, another node or the client. */
  readonly by: string
  /**
   * The start of the span, in milliseconds since the node read the request. A negative value means that the span began
   * before the node read the request. During that time, the request may have been waiting in the socket buffer.
   */
  readonly fromMs: number
  readonly toMs: number
  /**
   * `stage`: one of the request's consecutive stages. `replica`: concurrent work on another node. `pause`: a stall that
   * overlapped the request.
   */
  readonly kind: "stage" | "replica" | "pause"
}

export interface Trace {
  readonly id: string
  readonly node: number
  /** Kafka's name for the API, such as `Produce`, `Fetch` or `JoinGroup`. */
  readonly api: string
  readonly atMs: number
  readonly durationMs: number
  /** Kafka's name for the error code, or null if the request succeeded. */
  readonly error: string | null
  readonly clientId: string | null
  readonly correlationId: number
  readonly topic: string | null
  readonly partition: number | null
  /** The offset after the last record that the request wrote. */
  readonly endOffset: number | null
  readonly requestBytes: number
  readonly traceparent: string | null
  /** A human-readable summary of what took the most time. */
  readonly cause: string
  readonly spans: ReadonlyArray<TraceSpan>
}

export interface TracesAsked {
  /** `slowest` (the default) and `failed` cover the last hour. `last` covers the newest 2,048 requests. */
  readonly order?: "slowest" | "last" | "failed" | undefined
  readonly api?: string | undefined
  readonly topic?: string | undefined
  /** The maximum age of a request, in milliseconds. */
  readonly sinceMs?: number | undefined
  /** The maximum number of traces. Default: 10, at most 200. */
  readonly limit?: number | undefined
  /** Whether to include the traces of all other nodes that this node can reach. */
  readonly everywhere?: boolean | undefined
}

/** The timing of one write on a follower, in milliseconds since the follower received the records. */
export interface ReplicaWrite {
  readonly writtenMs: number
  readonly durableMs: number
  readonly pauses: ReadonlyArray<{ readonly name: string; readonly fromMs: number; readonly toMs: number }>
}

export interface ClusterEvent {
  readonly id: number
  readonly atMs: number
  readonly node: number
  /**
   * The kind of event, such as `leader-changed`, `rebalanced`, `slow-request`, `fiber-restarted` or `node-lost`. Newer
   * releases may add kinds.
   */
  readonly kind: string
  readonly text: string
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly group?: string | undefined
  /** The node that the event is about. */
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
  /** The number of messages in the fiber's mailbox, or null if it has no mailbox. */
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
    /** The metric's value. For a histogram, the number of observations. */
    readonly value: number
    readonly sum?: number | undefined
    /** Cumulative histogram buckets. The last bucket has no upper bound. */
    readonly buckets?: ReadonlyArray<{ readonly atMost: number | null; readonly count: number }> | undefined
  }>
}

/**
 * Options for a call that returns a list. `search` filters by a substring of the name, and `limit` defaults to 100. The
 * result's `leftOut` counts the matches beyond the limit.
 */
export interface Page {
  readonly search?: string | undefined
  readonly limit?: number | undefined
}

/**
 * A client for one node's admin port. Promises reject with an `AdminError`. Streams apply backpressure, and close when
 * the caller leaves the loop (`break`).
 */
export interface AdminApi {
  /** Returns this node's version, id and durability mode, and the addresses of all nodes. */
  readonly status: () => Promise<Status>
  /**
   * Returns the cluster's health: its nodes, controller, problems, unhealthy partitions and reassignments in progress.
   */
  readonly cluster: () => Promise<Cluster>

  /** Lists topics, sorted by name. */
  readonly topics: (
    request?: Page
  ) => Promise<{ readonly topics: ReadonlyArray<TopicSummary>; readonly leftOut: number }>
  /** Describes a topic: the leader, replicas and offsets of each partition, and the configs that are set on it. */
  readonly topic: (request: { readonly topic: string }) => Promise<Topic>
  /** Creates a topic, and returns its partition count and replication factor. Both default to the broker's configs. */
  readonly createTopic: (topic: {
    readonly topic: string
    readonly partitions?: number | undefined
    readonly replicationFactor?: number | undefined
    readonly configs?: Readonly<Record<string, string>> | undefined
  }) => Promise<{ readonly partitions: number; readonly replicationFactor: number }>
  /** Deletes a topic and all of its records. */
  readonly deleteTopic: (request: { readonly topic: string }) => Promise<void>
  /** Adds partitions to a topic. `partitions` is the new total. */
  readonly addPartitions: (request: { readonly topic: string; readonly partitions: number }) => Promise<void>

  /** Returns the configs of a topic, broker or group, with the source of each value. */
  readonly configs: (request: ConfigResource) => Promise<ReadonlyArray<ConfigValue>>
  /** Changes the configs of a topic, broker or group atomically. `reset` lists configs to return to their defaults. */
  readonly alterConfigs: (
    request: ConfigResource & {
      readonly set?: Readonly<Record<string, string>> | undefined
      readonly reset?: ReadonlyArray<string> | undefined
    }
  ) => Promise<void>

  /** Lists consumer groups, sorted by name. With `lag`, each group includes its total lag. */
  readonly groups: (
    request?: Page & { readonly lag?: boolean | undefined }
  ) => Promise<{ readonly groups: ReadonlyArray<GroupSummary>; readonly leftOut: number }>
  /** Describes a consumer group: its members, and its committed offset and lag in each partition. */
  readonly group: (request: { readonly group: string }) => Promise<Group>
  /**
   * Resets the committed offsets of a consumer group, and returns the old and new offsets. The group must have no
   * members. `topics` defaults to all partitions with a committed offset. `dryRun` returns the result without changing
   * anything.
   */
  readonly resetGroup: (request: {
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
  /** Deletes a consumer group and its committed offsets. */
  readonly deleteGroup: (request: { readonly group: string }) => Promise<void>

  /**
   * Reassigns partitions of a topic to the given replicas, and returns the partitions that were rejected. The first
   * replica is the preferred leader. `partitions` defaults to all. `replicas: null` cancels a reassignment in progress.
   */
  readonly reassign: (request: {
    readonly topic: string
    readonly partitions?: ReadonlyArray<number> | undefined
    readonly replicas: ReadonlyArray<number> | null
  }) => Promise<ReadonlyArray<Refused>>
  /**
   * Elects the preferred (first) replica of each partition as its leader, and returns the partitions for which that
   * failed.
   */
  readonly electPreferred: () => Promise<ReadonlyArray<Refused>>

  /** Unregisters a node that will not return. Fails if the node is up or still has replicas. */
  readonly forgetNode: (request: { readonly node: number }) => Promise<void>
  /** Describes the metadata quorum: its leader, voters and observers. */
  readonly quorum: () => Promise<Quorum>
  /**
   * Adds a node to the cluster. The node joins once it is running. With `observer`, it never votes in the metadata
   * quorum.
   */
  readonly addNode: (request: { readonly node: number; readonly observer?: boolean | undefined }) => Promise<void>
  /**
   * Starts to decommission a node: its replicas move to the other nodes, and then it leaves the cluster. Fails if too
   * few nodes would remain for all replicas, unless `fewerReplicas` is set.
   */
  readonly removeNode: (request: {
    readonly node: number
    readonly fewerReplicas?: boolean | undefined
  }) => Promise<void>
  /** Asks a voter to become the controller. Call `quorum` to see whether the transfer has completed. */
  readonly transferLeadership: (request: { readonly node: number }) => Promise<void>
  /** Starts reassignments that balance the replicas across all nodes that are up. */
  readonly spreadReplicas: () => Promise<Spreading>
  /** Starts reassignments that change the replication factor of a topic. */
  readonly setReplicationFactor: (request: {
    readonly topic: string
    readonly replicationFactor: number
  }) => Promise<Spreading>

  /** Lists transactions, sorted by transactional id. */
  readonly transactions: (
    request?: Page
  ) => Promise<{ readonly transactions: ReadonlyArray<TransactionSummary>; readonly leftOut: number }>
  /** Describes a transaction: its state, producer, timeout and partitions. */
  readonly transaction: (request: { readonly transactionalId: string }) => Promise<Transaction>
  /**
   * Lists hanging transactions. A transaction hangs if it is open in a partition, but the coordinator does not know
   * that. Only transactions with no write to the partition for `olderThanMs` (default: 15 minutes) are listed.
   */
  readonly hangingTransactions: (request?: {
    readonly olderThanMs?: number | undefined
  }) => Promise<ReadonlyArray<TransactionPlace & { readonly producerId: number }>>
  /** Aborts a hanging transaction in one partition. Fails if the transaction's coordinator will still complete it. */
  readonly abortTransaction: (request: TransactionPlace) => Promise<void>

  /** Lists SCRAM users and their mechanisms. */
  readonly users: () => Promise<ReadonlyArray<{ readonly user: string; readonly mechanisms: ReadonlyArray<string> }>>
  /**
   * Creates a SCRAM user, or changes the password of an existing user. The request contains the password in plain text,
   * so use `https://` between hosts.
   */
  readonly setPassword: (request: { readonly user: string; readonly password: string }) => Promise<void>
  /** Deletes a SCRAM user. */
  readonly deleteUser: (request: { readonly user: string }) => Promise<void>
  /** Lists all ACLs, or the ACLs of one principal. */
  readonly acls: (request?: { readonly principal?: string | undefined }) => Promise<ReadonlyArray<Acl>>
  /** Creates ACLs. ACLs that already exist are left unchanged. */
  readonly createAcls: (request: { readonly acls: ReadonlyArray<AclAsked> }) => Promise<void>
  /** Deletes ACLs, and returns the ones that existed. Each entry must match an ACL exactly; entries are not filters. */
  readonly deleteAcls: (request: { readonly acls: ReadonlyArray<AclAsked> }) => Promise<ReadonlyArray<Acl>>

  /** Streams the committed records of a topic up to its current end or, with `follow`, indefinitely. */
  readonly records: (request: RecordsAsked) => AsyncIterable<RecordView>
  /** Writes records to a topic, and returns the partition and offset of each record once all are committed. */
  readonly produce: (request: {
    readonly topic: string
    readonly records: ReadonlyArray<RecordToWrite>
  }) => Promise<ReadonlyArray<{ readonly partition: number; readonly offset: number }>>

  /**
   * Deletes the records of a partition below `offset`, and returns the new log start offset. Without `offset`, it
   * deletes all records.
   */
  readonly deleteRecords: (request: {
    readonly topic: string
    readonly partition: number
    readonly offset?: number | undefined
  }) => Promise<{ readonly startOffset: number }>

  /** Returns the traces of recent requests, slowest first by default. */
  readonly traces: (request?: TracesAsked) => Promise<ReadonlyArray<Trace>>
  /** Streams a trace of each request as it completes. A reader that falls behind skips to the newest requests. */
  readonly followTraces: (request?: {
    readonly api?: string | undefined
    readonly topic?: string | undefined
    readonly slowerThanMs?: number | undefined
  }) => AsyncIterable<Trace>
  /**
   * Returns the timing of writes that this node replicated as a follower. Traces already include this data. `node` must
   * be this node's id. Each item in `writes` identifies a write by the partition's internal log id (`stream`) and the
   * offset after its last record. The result has one entry per item. An entry is null if the node has no timing for it.
   */
  readonly replicaWrites: (request: {
    readonly node: number
    readonly writes: ReadonlyArray<{ readonly stream: number; readonly endOffset: number }>
  }) => Promise<ReadonlyArray<ReplicaWrite | null>>
  /**
   * Streams cluster events, such as leader changes and rebalances. `last` is the number of past events to send first
   * (default: 0, at most 1,000). If `follow` is false, the stream ends after those.
   */
  readonly events: (request?: {
    readonly kinds?: ReadonlyArray<string> | undefined
    readonly last?: number | undefined
    readonly follow?: boolean | undefined
  }) => AsyncIterable<ClusterEvent>
  /** Lists the node's long-lived fibers and what each is waiting for. Failed and busy fibers come first. */
  readonly fibers: (request?: Page) => Promise<Fibers>
  /** Returns the node's Prometheus metrics as data. `search` filters by a substring of the name. */
  readonly metrics: (request?: {
    readonly search?: string | undefined
  }) => Promise<{ readonly atMs: number; readonly metrics: ReadonlyArray<Metric> }>

  /** Lists the nodes of `cluster dev` and their states. Returns null for any other cluster. */
  readonly devNodes: () => Promise<ReadonlyArray<{
    readonly node: number
    readonly state: "starting" | "ready" | "paused" | "cut" | "stopped"
  }> | null>
  /**
   * Injects a fault into a node of `cluster dev` or recovers the node, and returns a message that describes the result.
   * `cut` disconnects the node from the other nodes to simulate a network partition, and `mend` reconnects it.
   */
  readonly devOrder: (request: {
    readonly node: number
    readonly action: "kill" | "pause" | "resume" | "restart" | "cut" | "mend"
  }) => Promise<{ readonly sentence: string }>
}

/**
 * The `_tag` of an `AdminError` is one of:
 *
 * - `InvalidInput`: the request is invalid
 * - `NotFound`: the resource does not exist
 * - `Unavailable`: the node cannot serve the call at the moment
 * - `Unreachable`: the client cannot connect to an admin port at the address
 * - `Unauthorized`: the admin key is missing or wrong
 * - `Forbidden`: the caller is not allowed to use the admin port
 * - `Unsupported`: the node is older than this client and does not support the call
 * - `Defect`: an internal error on the node; its log has the details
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

/**
 * The error of an admin call. It is a union with one member per tag, so that `switch (error._tag)` and Effect's
 * `catchTag` can narrow it.
 */
export type AdminError = { readonly [Tag in AdminErrorTag]: Error & { readonly _tag: Tag } }[AdminErrorTag]
