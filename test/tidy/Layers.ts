/** The project's structure, as data. `tidy.test.ts` checks the rules. Paths are relative to the repository root. */

/**
 * The packages from the lowest to the highest, each with its layers in the same order. A layer lists folders and files in
 * the package's `src`. Code may import only from its own layer and lower layers.
 */
const PACKAGE_LAYERS: Readonly<Record<string, ReadonlyArray<string>>> = {
  core: [
    "base",
    "text model config purgatory quota security",
    "protocol compatibility record wal proposer",
    "raft log",
    "replication coordinator share",
    "metadata",
    "archive conditions controller group transaction",
    "admin",
    "peer",
    "node"
  ],
  schemas: ["compatibility model", "avro json protobuf", "records rules", "registry"],
  platform: ["runtime", "memory crypto compression terminal", "files net", "http input"],
  client: ["connection", "compatibility", "admin produce registry", "consume health", "share", "jobs", "letters"],
  transfer: ["compatibility errors io", "objects", "archive", "import schemas", "backup", "mirror"],
  plans: ["compatibility engine", "kinds", "apply"],
  server: [
    "io actor observe",
    "config storage network peer",
    "metadata",
    "replication quota access security",
    "cluster coordinator share",
    "handlers compatibility admin registry salvage archive restore",
    "Started.ts Layers.ts SchemaRegistry.ts ClusterRestore.ts Telemetry.ts Standalone.ts Cluster.ts"
  ],
  // The libraries come after the broker, so that it cannot import them.
  queue: ["topics", "api", "mover", "sender worker", "scoped", "index.ts effect.ts"],
  admin: ["compatibility", "api", "client", "transport", "index.ts promises.ts NodeClient.ts"],
  embedded: ["broker telemetry", "index.ts effect.ts"],
  testkit: ["rules", "compatibility", "harness", "operations", "cluster", "api", "index.ts", "runners"],
  cli: [
    "args process",
    "settings render",
    "connect dev",
    "records",
    "commands",
    "Commands.ts Cli.ts Main.ts Bundled.ts exports"
  ],
  console: ["model text api", "parts", "records schemas", "pages", "Keys.ts Theme.ts App.tsx Main.tsx"]
}

export const PACKAGES: ReadonlyArray<string> = Object.keys(PACKAGE_LAYERS)

/** Expands `core/raft` to `packages/core/src/raft`. */
export const inSource = (path: string): string => path.replace(/^\w+/, "packages/$&/src")

export interface Place {
  /** A folder, or a single file. */
  readonly path: string
  readonly layer: number
}

export const LAYERS: ReadonlyArray<Place> = Object.entries(PACKAGE_LAYERS)
  .flatMap(([name, layers]) => layers.map((layer) => layer.split(" ").map((place) => inSource(`${name}/${place}`))))
  .flatMap((paths, layer) => paths.map((path) => ({ path, layer })))

const CORE = inSource("core")
const SERVER = inSource("server")
const CLI = inSource("cli")

/** A node in a checkout runs this script to get the console's files. The bundle contains the files instead. */
export const CONSOLE_BUILD = "packages/console/build.ts"

/** Classes that create parts which call them back. Only an import of such a type may close a cycle between files. */
export const OWNERS: ReadonlySet<string> = new Set(
  [
    "client/connection/Connection.ts",
    "server/replication/Replication.ts",
    "testkit/harness/Harness.ts",
    "testkit/harness/TestNode.ts",
    "testkit/cluster/Topology.ts"
  ].map(inSource)
)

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

/** The packages whose code loads the broker. */
export const BROKER_PACKAGES: ReadonlyArray<string> = ["server", "embedded", "testkit"].map(inSource)

/** The part of them that any command may import. */
export const CLI_MAY_IMPORT: string = `${SERVER}/config`

/** The files and folders of the command line that may import the broker, and how. */
export const CLI_SERVER_ENTRY: ReadonlyMap<string, "dynamic" | "static"> = new Map([
  [`${CLI}/commands/cluster/ClusterRecover.ts`, "dynamic"],
  [`${CLI}/commands/directory/Directory.ts`, "dynamic"],
  [`${CLI}/commands/salvage/Salvage.ts`, "dynamic"],
  [`${CLI}/commands/serve/Serve.ts`, "dynamic"],
  [`${CLI}/commands/serve/ServeTesting.ts`, "static"],
  [`${CLI}/commands/run/RunBroker.ts`, "static"],
  [`${CLI}/commands/run/RunCluster.ts`, "static"],
  [`${CLI}/exports`, "static"]
])

/** The code without I/O, clocks or randomness. */
export const PURE_FOLDERS: ReadonlyArray<string> = ["core", "schemas", "testkit/rules"].map(inSource)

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

/** The folders through which all other code reaches the operating system. */
export const IO_FOLDERS: ReadonlyArray<string> = ["platform", "server/io", "transfer/io"].map(inSource)

/** The code of commands and of the libraries' public functions. It may use Node.js and the real clock directly. */
export const FRONT_ENDS: ReadonlyArray<string> = [
  ...["queue/api", "transfer/backup", "transfer/mirror", "plans/apply"],
  ...["admin", "embedded", "testkit/api", "testkit/runners", "cli"]
].map(inSource)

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
  ["packages/client/src/admin/ClusterGrowth.ts", "Kafka's protocol has no way to wait for a reassignment"],
  ["packages/client/src/connection/Connection.ts", "the response timeout"],
  ["packages/client/src/connection/Reauthentication.ts", "the shortest interval that Kafka allows"],
  ["packages/client/src/connection/Retry.ts", "the delay between two attempts"],
  ["packages/client/src/consume/RangeReader.ts", "a broker's throttle time, and the delay after a failed round"],
  ["packages/client/src/jobs/KeptJobs.ts", "the delay until the cluster may support retention.unfinished"],
  ["packages/client/src/produce/BatchingProducer.ts", "the delay before a slow send checks that its topic exists"],
  ["packages/client/src/share/ShareConsumer.ts", "the delay between two lookups of the leaders"],
  ["packages/client/src/share/ShareSession.ts", "the expiry of locks"],
  ["packages/platform/src/files/DirectoryClaim.ts", "the heartbeat, and the wait for another host's heartbeat"],
  ["packages/platform/src/files/DirectoryLock.ts", "the delay before another attempt"],
  ["packages/platform/src/files/LockSocket.ts", "the response timeout"],
  ["packages/platform/src/http/HttpPool.ts", "the deadline for a transfer's progress"],
  ["packages/platform/src/net/NameCache.ts", "how long a connect waits for a slow name server"],
  ["packages/platform/src/net/NetClient.ts", "the connect timeout"],
  ["packages/platform/src/runtime/Runtime.ts", "provides the data path's timer"],
  ["packages/queue/src/index.ts", "the timeout of a stop"],
  ["packages/client/src/letters/RedriveShell.ts", "waits for the turn of another process"],
  ["packages/queue/src/mover/Arrivals.ts", "pauses after a failed fetch, and between long polls"],
  ["packages/queue/src/mover/Delays.ts", "no event says that a wait topic has lost its mover"],
  ["packages/queue/src/mover/Turns.ts", "detects a blocked event loop"],
  ["packages/queue/src/scoped/WorkerFibers.ts", "the timeout of a stop"],
  ["packages/queue/src/sender/Sender.ts", "measures how long pending sends make no progress"],
  ["packages/queue/src/sender/Validation.ts", "checks later whether a default comes from the clock"],
  ["packages/queue/src/worker/RetryTopics.ts", "collects dropped retries into one report"],
  ["packages/queue/src/worker/Runner.ts", "the timeout of a handler"],
  ["packages/queue/src/worker/Worker.ts", "the timeout of a stop"],
  ["packages/server/src/actor/Deadlines.ts", "the shared timer for all requests"],
  ["packages/server/src/actor/Supervisor.ts", "the delay before a restart"],
  ["packages/server/src/admin/Observing.ts", "the interval at which an embedding program gets spans and metrics"],
  ["packages/server/src/admin/http/RpcCalls.ts", "the interval of keep-alives"],
  ["packages/server/src/admin/otlp/Collector.ts", "the delay before a request is retried"],
  ["packages/server/src/admin/otlp/Otlp.ts", "the export interval for metrics and traces"],
  ["packages/server/src/admin/traces/RemoteTraces.ts", "the interval at which other nodes are asked for new traces"],
  ["packages/server/src/archive/proof/Checks.ts", "the interval at which suspected damage is examined"],
  ["packages/server/src/archive/proof/Scrub.ts", "the delay between passes"],
  ["packages/server/src/archive/sweep/Sweeping.ts", "the delay between two sweeps, and for late listings"],
  ["packages/server/src/archive/tier/Downloads.ts", "the delay before a failed download is retried"],
  ["packages/server/src/archive/upload/Backlog.ts", "pauses after a failed round"],
  [
    "packages/server/src/coordinator/TransactionVerification.ts",
    "the delay before a request to a remote coordinator is retried"
  ],
  ["packages/server/src/cluster/Controller.ts", "the delay before a restart"],
  ["packages/server/src/cluster/DamagedStart.ts", "the delay before the request to the cluster is retried"],
  ["packages/server/src/cluster/Upgrade.ts", "the delay before another attempt to end the upgrade"],
  ["packages/server/src/coordinator/TransactionEndings.ts", "the delay before a failed step is retried"],
  ["packages/server/src/handlers/fetch/PendingFetch.ts", "paces a consumer that names many partitions"],
  ["packages/server/src/handlers/share/ShareHandler.ts", "the delay of SHARE_SESSION_LIMIT_REACHED"],
  ["packages/server/src/io/http/HttpPort.ts", "the deadline for a connection's first request"],
  ["packages/server/src/io/http/HttpResponse.ts", "how long a client may leave a response unread"],
  ["packages/server/src/io/http/HttpTurns.ts", "the pause between large responses while memory is short"],
  ["packages/server/src/io/process/ProcessProbes.ts", "the timer that measures event-loop delay"],
  ["packages/server/src/io/threads/CodecThread.ts", "the timeout of an idle thread"],
  ["packages/server/src/metadata/RaftNode.ts", "the delay before a failed save is retried"],
  ["packages/server/src/metadata/VoterRequests.ts", "polls until an operator's change of the voters is done"],
  ["packages/server/src/network/KafkaListener.ts", "the interval of the idle sweep"],
  ["packages/server/src/peer/PeerLink.ts", "the reconnect backoff and the ping interval"],
  ["packages/server/src/peer/PeerLinks.ts", "the interval for closing unresponsive connections"],
  ["packages/server/src/peer/rpc/Connection.ts", "the ping interval"],
  ["packages/server/src/registry/RegistryServer.ts", "the pause between two lists of all schemas"],
  ["packages/server/src/registry/SchemaLog.ts", "the delay before a failed read is retried"],
  ["packages/server/src/registry/Writes.ts", "the delay before a failed write is retried"],
  ["packages/server/src/replication/FollowerReads.ts", "the delay before a failed read is retried"],
  ["packages/server/src/replication/ReplicaWrites.ts", "the delay before a full disk is retried"],
  ["packages/server/src/restore/Sharing.ts", "the delay before a request to the store is retried"],
  ["packages/server/src/restore/Startup.ts", "the delay before another attempt"],
  ["packages/server/src/share/PartitionLog.ts", "the delay before a failed read from the archive is reported"],
  ["packages/server/src/share/StateCalls.ts", "the delay before a write to the coordinator is retried"],
  ["packages/server/src/replication/BatchProposer.ts", "ends the hold of a batch"],
  ["packages/server/src/storage/cleaning/LogCleaner.ts", "the delay between rounds"],
  ["packages/server/src/storage/cleaning/Retention.ts", "the retention check interval"],
  ["packages/server/src/storage/flush/Eraser.ts", "how long deleted data may remain in the WAL"],
  ["packages/server/src/storage/flush/Flusher.ts", "the delay before a full disk is retried"],
  ["packages/server/src/storage/manifest/Garbage.ts", "file.delete.delay.ms"],
  ["packages/server/src/storage/manifest/Journal.ts", "the delay before a full disk is retried"],
  ["packages/server/src/storage/wal/BackgroundPace.ts", "the rests of other work, and its rate limits"],
  ["packages/server/src/storage/wal/DiskWatch.ts", "the check interval while the disk is busy or unhealthy"],
  ["packages/testkit/src/cluster/ClusterTime.ts", "the ticks that show that the event loop is running"],
  ["packages/testkit/src/operations/ClockAdvance.ts", "a leap must be in the past before anything gets a timestamp"],
  ["packages/testkit/src/operations/ClockJobs.ts", "no event says that a worker has stopped making progress"],
  ["packages/testkit/src/operations/Wait.ts", "the timeout of a wait, and the pause between costly checks"],
  ["packages/transfer/src/import/Pacing.ts", "a client that asks the nodes again while they have a backlog"],
  ["packages/transfer/src/objects/Outages.ts", "no event says that a store is available again"],
  ["packages/transfer/src/objects/S3Client.ts", "the delay before a request is retried"],
  ["packages/transfer/src/objects/S3Credentials.ts", "the pause between two renewals"],
  ["packages/transfer/src/schemas/Import.ts", "the delay before a request is retried"]
])
