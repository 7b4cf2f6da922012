/**
 * The project's layers, as data. A folder may import only from its own layer and lower layers, and two folders in the
 * same layer must not import each other. `tidy.test.ts` checks the rules.
 *
 * Paths are relative to the repository root. A file that is listed individually (`Standalone.ts`) has its own entry in
 * a layer.
 */
export interface Place {
  /** A folder, or a single file. */
  readonly path: string
  readonly layer: number
}

const CORE = "packages/core/src"
const SCHEMAS = "packages/schemas/src"
const CLIENT = "packages/client/src"
const QUEUE = "packages/queue/src"
const SERVER = "packages/server/src"
const CLI = "packages/cli/src"

const at = (root: string, layer: number, ...names: ReadonlyArray<string>): ReadonlyArray<Place> =>
  names.map((name) => ({ path: `${root}/${name}`, layer }))

export const LAYERS: ReadonlyArray<Place> = [
  ...at(CORE, 0, "base"),
  ...at(CORE, 1, "model", "config", "purgatory", "quota", "security"),
  ...at(CORE, 2, "protocol", "record", "wal"),
  ...at(CORE, 3, "raft", "log"),
  ...at(CORE, 4, "replication", "coordinator", "share"),
  ...at(CORE, 5, "metadata"),
  ...at(CORE, 6, "archive", "controller", "group", "transaction"),
  ...at(CORE, 7, "node", "peer", "admin", "testing"),
  ...at(SCHEMAS, 0, "model"),
  ...at(SCHEMAS, 1, "avro", "json", "protobuf"),
  ...at(SCHEMAS, 2, "records", "rules"),
  ...at(SCHEMAS, 3, "registry"),
  { path: CLIENT, layer: 7 },
  ...at(QUEUE, 7.1, "topics"),
  ...at(QUEUE, 7.2, "api"),
  ...at(QUEUE, 7.3, "mover", "letters"),
  ...at(QUEUE, 7.4, "sender", "worker"),
  ...at(QUEUE, 7.5, "index.ts", "effect.ts"),
  { path: "packages/console", layer: 8 },
  ...at(SERVER, 8, "io", "actor", "observe"),
  ...at(SERVER, 9, "config", "storage", "network", "peer", "client"),
  ...at(SERVER, 10, "metadata"),
  ...at(SERVER, 11, "replication", "quota", "access", "security"),
  ...at(SERVER, 12, "cluster", "coordinator", "share"),
  ...at(SERVER, 13, "handlers", "admin", "registry", "salvage", "archive", "restore"),
  ...at(
    SERVER,
    14,
    "Started.ts",
    "Layers.ts",
    "SchemaRegistry.ts",
    "ClusterRestore.ts",
    "Telemetry.ts",
    "Standalone.ts",
    "Cluster.ts"
  ),
  ...at(SERVER, 15, "testing"),
  { path: CLI, layer: 16 }
]

/** Individual imports that may break the layering, as `from → to`, each with its reason. */
export const LAYER_EXCEPTIONS: ReadonlyMap<string, string> = new Map([
  [
    "packages/server/src/config/StartReport.ts → packages/server/src/config/NodeConfig.ts",
    "type only: the report names the durability that the node was configured with"
  ],
  [
    "packages/server/src/config/StartReport.ts → packages/server/src/config/Listeners.ts",
    "type only: the report names the protocol of each listener"
  ]
])

export const STORAGE_ROOT = `${SERVER}/storage`
/** The folders of storage. Each may import only those before it. */
export const STORAGE_FOLDERS: ReadonlyArray<string> = [
  "directory",
  "wal",
  "segment",
  "manifest",
  "log",
  "flush",
  "cleaning",
  "legacy"
]

/** The server modules that the command line may import without loading the broker. */
export const CLI_MAY_IMPORT: ReadonlyArray<string> = [
  `${SERVER}/client`,
  `${SERVER}/config`,
  "packages/platform/src/files/BusyFiles.ts",
  `${SERVER}/io/Crc.ts`,
  "packages/platform/src/files/DirectoryLock.ts",
  "packages/platform/src/memory/HeapGarbage.ts",
  "packages/platform/src/runtime/Host.ts",
  "packages/platform/src/http/HttpCall.ts",
  "packages/platform/src/terminal/ShellWord.ts",
  `${SERVER}/observe/MetricPage.ts`,
  `${SERVER}/observe/Observer.ts`,
  `${SERVER}/config/StartReport.ts`
]

/** The files and folders that may import the whole server, and how. */
export const CLI_SERVER_ENTRY: ReadonlyMap<string, "dynamic" | "static"> = new Map([
  [`${CLI}/commands/cluster/ClusterRecover.ts`, "dynamic"],
  [`${CLI}/commands/directory/Directory.ts`, "dynamic"],
  [`${CLI}/commands/salvage/Salvage.ts`, "dynamic"],
  [`${CLI}/commands/serve/Serve.ts`, "dynamic"],
  ["packages/embedded/src/index.ts", "static"],
  ["packages/testkit/src/index.ts", "static"],
  [`${CLI}/testing`, "static"]
])

/** The `effect` modules that hold only data. `packages/core` may use no others. */
export const PURE_EFFECT_MODULES: ReadonlySet<string> = new Set([
  "Array",
  "BigInt",
  "Boolean",
  "Brand",
  "Chunk",
  "Data",
  "Equal",
  "Equivalence",
  "Function",
  "Hash",
  "HashMap",
  "HashSet",
  "Match",
  "MutableHashMap",
  "Number",
  "Option",
  "Order",
  "Predicate",
  "Record",
  "Result",
  "Schema",
  "SchemaAST",
  "SchemaGetter",
  "SchemaTransformation",
  "SortedMap",
  "SortedSet",
  "String",
  "Struct",
  "Tuple",
  "Types",
  "pipe"
])

/** The two contract folders of core define RPCs, so they may import the RPC modules. */
export const CONTRACT_FOLDERS: ReadonlyArray<string> = [`${CORE}/peer`, `${CORE}/admin`]
export const CONTRACT_EFFECT_MODULES: ReadonlySet<string> = new Set(["rpc", "Rpc", "RpcGroup", "RpcSchema"])

/** The folders that may import node:* and @effect/platform-node. */
export const NODE_FOLDERS: ReadonlyArray<string> = [`${CLIENT}/io`, `${QUEUE}/api`, `${SERVER}/io`, CLI]

export const CORE_ROOT = CORE
export const SCHEMAS_ROOT = SCHEMAS
export const CLIENT_ROOT = CLIENT
export const QUEUE_ROOT = QUEUE
export const SERVER_ROOT = SERVER
export const CLI_ROOT = CLI

export const LINES_MAX = 800
export const FUNCTION_LINES_MAX = 70
export const BANNED_WORDS: ReadonlySet<string> = new Set([
  "util",
  "utils",
  "helper",
  "helpers",
  "common",
  "misc",
  "manager",
  "impl",
  "fix",
  "new",
  "enhanced",
  "unified",
  "integrated",
  "v2"
])

/** Functions that may be longer, `path#name`, each with its reason. */
export const LONG_FUNCTIONS: ReadonlyMap<string, string> = new Map([])

/** Files that may be longer, each with its reason. */
export const LONG_FILES: ReadonlyMap<string, string> = new Map([])

/**
 * The files that may sleep, each with its reason. All other code waits for an event: a Deferred, a Queue or an entry in
 * the deadline heap.
 */
export const SLEEPERS: ReadonlyMap<string, string> = new Map([
  ["packages/platform/src/runtime/Runtime.ts", "provides the data path's timer"],
  [`${SERVER}/handlers/fetch/LateReads.ts`, "leaves the event loop to the producers"],
  [`${SERVER}/handlers/fetch/PendingFetch.ts`, "paces a consumer that names many partitions"],
  [`${SERVER}/storage/wal/BackgroundPace.ts`, "leaves the disk to the producers"],
  [`${SERVER}/storage/wal/WalCommitter.ts`, "ends the wait for more requests"],
  [`${QUEUE}/index.ts`, "the timeout of a stop"],
  [`${QUEUE}/letters/RedriveShell.ts`, "waits for the turn of another process"],
  [`${QUEUE}/mover/Arrivals.ts`, "pauses after a failed fetch, and between long polls"],
  [`${QUEUE}/mover/Delays.ts`, "no event says that a wait topic has lost its mover"],
  [`${QUEUE}/mover/Turns.ts`, "detects a blocked event loop"],
  [`${QUEUE}/sender/Sender.ts`, "measures how long pending sends make no progress"],
  [`${QUEUE}/sender/Validation.ts`, "checks later whether a default comes from the clock"],
  [`${QUEUE}/worker/RetryTopics.ts`, "collects dropped retries into one report"],
  [`${QUEUE}/worker/Runner.ts`, "the timeout of a handler"],
  [`${QUEUE}/worker/Worker.ts`, "the timeout of a stop"],
  [`${SERVER}/archive/upload/Backlog.ts`, "pauses after a failed round"],
  ["packages/transfer/src/import/Pacing.ts", "a client that asks the nodes again while they have a backlog"],
  ["packages/server/src/actor/Deadlines.ts", "the shared timer for all requests"],
  ["packages/testkit/src/operations/ClockJobs.ts", "no event says that a worker has stopped making progress"],
  ["packages/testkit/src/operations/ClockAdvance.ts", "a leap must be in the past before anything gets a timestamp"],
  ["packages/server/src/archive/sweep/Sweeping.ts", "the delay between two sweeps, and for late listings"],
  ["packages/server/src/archive/proof/Checks.ts", "the interval at which suspected damage is examined"],
  ["packages/server/src/archive/proof/Scrub.ts", "the delay between passes, and its rate limit"],
  ["packages/server/src/archive/tier/Downloads.ts", "the delay before a failed download is retried"],
  ["packages/server/src/actor/Supervisor.ts", "the delay before a restart"],
  [
    "packages/server/src/coordinator/TransactionVerification.ts",
    "the delay before a request to a remote coordinator is retried"
  ],
  ["packages/server/src/share/PartitionLog.ts", "the delay before a failed read from the archive is reported"],
  ["packages/server/src/share/StateCalls.ts", "the delay before a write to the coordinator is retried"],
  ["packages/server/src/handlers/share/ShareHandler.ts", "the delay of SHARE_SESSION_LIMIT_REACHED"],
  ["packages/server/src/cluster/DamagedStart.ts", "the delay before the request to the cluster is retried"],
  ["packages/server/src/network/KafkaListener.ts", "the interval of the idle sweep"],
  ["packages/server/src/storage/cleaning/LogCleaner.ts", "the delay between rounds, and its I/O throttle"],
  ["packages/server/src/storage/cleaning/Retention.ts", "the retention check interval"],
  ["packages/server/src/storage/cleaning/Scrub.ts", "the delay between passes, and its rate limit"],
  ["packages/server/src/storage/manifest/Journal.ts", "the delay before a full disk is retried"],
  ["packages/server/src/storage/log/PartitionStores.ts", "the delay before a lack of descriptors is retried"],
  ["packages/server/src/storage/flush/Eraser.ts", "how long deleted data may remain in the WAL"],
  ["packages/server/src/storage/flush/Flusher.ts", "the delay before a full disk is retried"],
  ["packages/server/src/storage/wal/DiskWatch.ts", "the check interval while the disk is busy or unhealthy"],
  ["packages/server/src/replication/FollowerReads.ts", "the delay before a failed read is retried"],
  ["packages/server/src/replication/ReplicaWrites.ts", "the delay before a full disk is retried"],
  ["packages/testkit/src/cluster/ClusterTime.ts", "the ticks that show that the event loop is running"],
  ["packages/server/src/peer/PeerLink.ts", "the reconnect backoff and the ping interval"],
  ["packages/server/src/peer/rpc/Connection.ts", "the ping interval"],
  ["packages/server/src/peer/PeerLinks.ts", "the interval for closing unresponsive connections"],
  ["packages/client/src/admin/ClusterGrowth.ts", "Kafka's protocol has no way to wait for a reassignment"],
  ["packages/client/src/consume/RangeReader.ts", "a broker's throttle time, and the delay after a failed round"],
  ["packages/client/src/connection/KafkaClient.ts", "the delay between two attempts"],
  ["packages/client/src/produce/BatchingProducer.ts", "the delay before a slow send checks that its topic exists"],
  ["packages/client/src/share/ShareConsumer.ts", "the delay between two lookups of the leaders"],
  ["packages/client/src/share/ShareMember.ts", "the heartbeat interval"],
  ["packages/client/src/share/ShareSession.ts", "the expiry of locks"],
  [`${QUEUE}/mover/Arrivals.ts`, "the pause between two long polls"],
  [`${QUEUE}/mover/Turns.ts`, "the ticks that show that the event loop is running"],
  ["packages/client/src/connection/Reauthentication.ts", "the shortest interval that Kafka allows"],
  ["packages/client/src/connection/Connection.ts", "the response timeout"],
  ["packages/testkit/src/operations/Wait.ts", "the timeout of a wait, and the pause between costly checks"],
  ["packages/server/src/io/threads/CodecThread.ts", "the timeout of an idle thread"],
  ["packages/server/src/admin/Observing.ts", "the interval at which an embedding program gets spans and metrics"],
  ["packages/server/src/admin/http/RpcCalls.ts", "the interval of keep-alives"],
  ["packages/server/src/admin/traces/RemoteTraces.ts", "the interval at which other nodes are asked for new traces"],
  ["packages/server/src/admin/otlp/Collector.ts", "the delay before a request is retried"],
  ["packages/server/src/admin/otlp/Otlp.ts", "the export interval for metrics and traces"],
  ["packages/server/src/io/http/HttpPort.ts", "the deadline for a connection's first request"],
  ["packages/server/src/registry/RegistryServer.ts", "the pause between two lists of all schemas"],
  ["packages/platform/src/http/HttpPool.ts", "the deadline for a transfer's progress"],
  ["packages/transfer/src/objects/S3Client.ts", "the delay before a request is retried"],
  ["packages/transfer/src/objects/S3Credentials.ts", "the pause between two renewals"],
  ["packages/server/src/io/http/HttpTurns.ts", "the pause between large responses while memory is short"],
  ["packages/server/src/io/http/HttpResponse.ts", "how long a client may leave a response unread"],
  ["packages/platform/src/net/NetClient.ts", "the connect timeout"],
  ["packages/platform/src/net/NameCache.ts", "how long a connect waits for a slow name server"],
  ["packages/platform/src/files/DirectoryLock.ts", "the delay before another attempt"],
  ["packages/server/src/storage/manifest/Garbage.ts", "file.delete.delay.ms"],
  ["packages/server/src/io/process/ProcessProbes.ts", "the timer that measures event-loop delay"],
  ["packages/platform/src/files/LockSocket.ts", "the response timeout"],
  ["packages/platform/src/files/DirectoryClaim.ts", "the heartbeat, and the wait for another host's heartbeat"]
])
