/** The project's structure, as data. `tidy.test.ts` checks the rules. Paths are relative to the repository root. */

/**
 * The packages from the lowest to the highest, each with its layers in the same order. A layer lists folders and files in
 * the package's `src`. Code may import only from its own layer and lower layers.
 */
const PACKAGE_LAYERS: Readonly<Record<string, ReadonlyArray<string>>> = {
  core: [
    "base",
    "text model config purgatory quota security",
    "protocol compatibility record wal proposer memory",
    "raft log",
    "replication coordinator share",
    "metadata",
    "archive conditions controller group transaction",
    "admin",
    "peer",
    "node"
  ],
  schemas: ["model", "avro json protobuf", "records rules", "registry"],
  platform: ["runtime", "memory crypto compression terminal", "files net", "http input"],
  client: ["connection", "admin produce registry", "consume health", "share", "jobs", "letters"],
  transfer: ["errors io", "objects", "archive", "import schemas", "backup", "mirror"],
  plans: ["engine", "kinds", "apply"],
  server: [
    "io actor observe",
    "config memory storage network peer",
    "metadata",
    "replication quota access security",
    "cluster coordinator share",
    "progress",
    "handlers admin registry salvage archive restore",
    "Started.ts Layers.ts SchemaRegistry.ts ClusterRestore.ts Telemetry.ts Standalone.ts Cluster.ts"
  ],
  // The libraries come after the broker, so that it cannot import them.
  queue: ["topics", "api", "mover", "sender worker", "scoped", "index.ts effect.ts"],
  topics: ["api", "engine", "scoped", "engine.ts", "index.ts"],
  admin: ["api", "client", "transport", "index.ts promises.ts NodeClient.ts"],
  embedded: ["broker telemetry", "index.ts effect.ts"],
  testkit: ["rules", "harness", "operations", "cluster", "api", "index.ts", "runners"],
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
  [`${CLI}/commands/testing/Testing.ts`, "dynamic"],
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
