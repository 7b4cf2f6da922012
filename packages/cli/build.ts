/**
 * Builds the published package: `npm run build` → `packages/cli/dist`. npm runs the build with `--if-changed` before it
 * packs the repository, which includes installs from git. That flag skips the build unless a source file is newer than
 * the last build.
 *
 * The `prepare` script belongs to this workspace, and the root package has `prepack`. npm warns every user who installs a package
 * that has its own `prepare` script.
 *
 * ```
 * dist/main.cjs     the program; small, loads each command's chunk on demand
 * dist/testing.cjs  startBroker for `require`; dist/testing.js wraps it for `import`, so both share one copy
 * dist/index.js     the layers for Effect programs; imports the caller's effect and testing.js
 * dist/admin/       the standalone admin client, in an Effect version and a promise version
 * dist/chunks/      shared code and the commands
 * dist/LICENSES.txt the license notices of the bundled packages
 * ```
 * The output is CommonJS, because Jest and old TypeScript projects load nothing else without flags. Everything is
 * bundled, so the package has no dependencies; optional native addons are looked up at run time. The build fails if the
 * packed result exceeds the size limit, or if an import remains that is neither a Node module nor such an addon.
 */
import { execFileSync } from "node:child_process"
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs"
import { builtinModules, createRequire } from "node:module"
import { dirname, join, relative } from "node:path"
import { type OutputChunk, type Plugin, rolldown } from "rolldown"
import { isolatedDeclaration } from "rolldown/experimental"
import { buildConsole } from "../console/build.ts"
import { buildAdmin, separateClient } from "./buildAdmin.ts"

const ROOT = import.meta.dirname
const REPOSITORY = join(ROOT, "../..")
const DIST = join(ROOT, "dist")
/** Written last, so its presence marks a complete build. */
const STAMP = join(DIST, "LICENSES.txt")
const BUILD_SCRIPTS = ["build", "buildAdmin", "ContractTypes"]
const PACKED_BYTES_MAX = 3_000_000
/** The Node modules that a broker loads at startup. */
const STARTUP_BUILTINS = new Set([
  "node:fs",
  "node:net",
  "node:os",
  "node:path",
  "node:zlib",
  "node:module",
  "node:timers"
])
/**
 * The modules of the `line` chunk: the command line and the few effect modules that it needs. A help page or `cluster
 * dev` loads nothing else.
 */
const CLI_MODULES =
  /^\0|\/packages\/cli\/src\/(args|settings|render\/(paint|help)|commands\/(ParentWatch|Flags)|dev\/DevLink|admin\/Local(Key|Cluster)|Cli|Commands|ClusterCommands|ClientFlags|CliFailure|Version)|\/server\/src\/config\/(Listeners|NodeDefaults)|\/effect\/dist\/(Result|Equivalence|Function|Pipeable|Reducer|Equal|Hash|Formatter|Redactable|Predicate|Inspectable|Utils|internal\/(record|doNotation|option|equal|predicate|stackTraceLimit|core|result))\.js/
/**
 * The modules of the `node` chunk: a standalone node and its imports. Code for clusters, the admin port and
 * authentication is loaded on demand.
 */
const NODE_MODULES = /\/server\/src\/Standalone\.ts|\/cli\/src\/commands\/Serve\.ts/
/**
 * Effect's streams and file system. Startup does not use them, but effect's `Logger` imports them, which would put them
 * into the `node` chunk.
 */
const STREAM_MODULES =
  /\/effect\/dist\/(Stream|Channel|Sink|FileSystem|PlatformError|ByteSize|PathFilter|internal\/(glob|pathFilter|stream))\.js/
/**
 * Node's own timers, captured when the package is loaded. A broker inside a test must not stall when the test installs
 * fake timers, and some test environments have no `setImmediate` at all.
 */
const TIMERS: Record<string, [string, string]> = Object.fromEntries(
  ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"].flatMap((name) => [
    [name, ["node:timers", name]],
    [`globalThis.${name}`, ["node:timers", name]]
  ])
)
const MICROTASKS = "\0microtasks"

/** Replaces `queueMicrotask`, which Jest's fake timers also stop. Node has no module that exports the real one. */
const realMicrotasks: Plugin = {
  name: "real-microtasks",
  resolveId: (id) => (id === MICROTASKS ? id : undefined),
  load: (id) => (id === MICROTASKS ? "export const enqueue = (task) => void Promise.resolve().then(task)" : undefined)
}

/** Optional native addons, loaded if they are installed. */
const NATIVE_EXTRAS = ["msgpackr-extract"]

/**
 * Loads Node modules as plain objects. An `import` reads every export, which triggers Node's lazy getters: the streams
 * of `fs` alone add 3 ms to startup. Getters are therefore left out.
 */
const builtins: Plugin = {
  name: "builtins",
  resolveId: (id) => (STARTUP_BUILTINS.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !STARTUP_BUILTINS.has(name)) return undefined
    const fields = Object.entries(Object.getOwnPropertyDescriptors(createRequire(import.meta.url)(name)))
    const names = fields.filter(([key, field]) => "value" in field && /^[a-zA-Z_]\w*$/.test(key) && key !== "default")
    const exports = names.map(([key]) => `export const ${key} = builtin.${key}`)
    // Effect's NodeFileSystem calls one function through the getter `promises`.
    if (name === "node:fs")
      exports.push("export const promises = { readdir: (...a) => builtin.promises.readdir(...a) }")
    return [`const builtin = process.getBuiltinModule("${name}")`, ...exports, "export default builtin"].join("\n")
  }
}

/** Modules that are slow to load and rarely needed at startup. They are loaded on the first call. */
const LAZY_BUILTINS = new Set(["node:crypto", "node:worker_threads"])

const lazyBuiltins: Plugin = {
  name: "late-builtins",
  resolveId: (id) => (LAZY_BUILTINS.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !LAZY_BUILTINS.has(name)) return undefined
    const functions = Object.entries(createRequire(import.meta.url)(name)).filter(
      ([, value]) => typeof value === "function"
    )
    const exports = functions.map(
      ([key]) =>
        `export function ${key}(...given) { const all = builtin(); return new.target ? new all.${key}(...given) : all.${key}(...given) }`
    )
    return [`const builtin = () => process.getBuiltinModule("${name}")`, ...exports].join("\n")
  }
}

/**
 * Inlines the codec thread's program as a string: a separate file would be lost if a user bundles `testing.js` again.
 */
const codecThread: Plugin = {
  name: "codec-thread",
  load: async (id) => {
    if (!id.endsWith("/server/src/io/CodecThreadSource.ts")) return undefined
    const input = join(dirname(id), "CodecThreadMain.ts")
    const build = await rolldown({ input, platform: "node", treeshake: true, logLevel: "warn" })
    const { output } = await build.generate({ format: "esm", minify: true, comments: false })
    await build.close()
    if (output.length !== 1) throw new Error("The codec thread's program must be one chunk.")
    const url = `data:text/javascript,${encodeURIComponent(output[0].code)}`
    return `export const codecThreadSource = new URL(${JSON.stringify(url)})`
  }
}

/**
 * Copies each name that is imported from the two large chunks (`line` and `node`) into a constant at load time.
 * Otherwise each use is a lookup among a thousand exports and a getter call, which V8 cannot inline. Copying is safe,
 * because both chunks are fully initialized by then, and only simulations ever reassign an export (`io/Runtime`).
 */
const hoistImports: Plugin = {
  name: "taken-once",
  renderChunk: (whole) =>
    ["require_line", "require_node"].reduce((code, chunk) => {
      const uses = new RegExp(`\\b${chunk}\\.([\\w$]+)`, "g")
      const names = new Set(Array.from(code.matchAll(uses), ([, name]) => name))
      const taken = [...names].map((name) => `const ${chunk}_${name} = ${chunk}.${name};`).join("")
      const loaded = new RegExp(`^const ${chunk} = require\\(.*$`, "m")
      if (names.size > 0 && !loaded.test(code))
        throw new Error(`A chunk uses ${chunk}, but the line that requires it was not found.`)
      return code.replace(uses, `${chunk}_$1`).replace(loaded, (line) => line + taken)
    }, whole)
}

const consoleModules: Array<string> = []

/** Puts the web console's files into a chunk that is loaded when the console is first opened. */
const consoleFiles: Plugin = {
  name: "console-files",
  load: async (id) => {
    if (!id.endsWith("/server/src/admin/ConsoleFiles.ts")) return undefined
    const { files, moduleIds } = await buildConsole()
    consoleModules.push(...moduleIds)
    return `const files = ${JSON.stringify(files)}\nexport const consoleFiles = () => Promise.resolve(files)`
  }
}

async function bundle(): Promise<ReadonlyArray<OutputChunk>> {
  const build = await rolldown({
    input: { main: join(ROOT, "src/Bundled.ts"), testing: join(ROOT, "src/testing.ts") },
    platform: "node",
    external: (id) =>
      !STARTUP_BUILTINS.has(id) &&
      !LAZY_BUILTINS.has(id) &&
      (id.startsWith("node:") || builtinModules.includes(id) || NATIVE_EXTRAS.includes(id)),
    plugins: [builtins, lazyBuiltins, realMicrotasks, codecThread, consoleFiles, separateClient, hoistImports],
    // The `streams` group requires this.
    preserveEntrySignatures: "allow-extension",
    // Otherwise an unused layer of platform-node is kept for reading `http.createServer`, and brings in WebSockets.
    treeshake: { propertyReadSideEffects: false },
    // Do not warn about eval: hdr-histogram-js uses it to load zlib, for encodings that the benchmark does not use.
    checks: { eval: false },
    transform: { inject: { ...TIMERS, queueMicrotask: [MICROTASKS, "enqueue"] } },
    logLevel: "warn"
  })
  const { output } = await build.write({
    dir: DIST,
    format: "cjs",
    // Turn `import()` into `require`, because `src/CodeCache.ts` runs chunks as scripts, which cannot import.
    dynamicImportInCjs: false,
    // Names are kept, so that stack traces in bug reports are readable. Mangling did not improve the measured startup
    // time. The output is ASCII, because a single other character would make V8 store the whole source with two bytes
    // per character.
    minify: { compress: true, mangle: false, codegen: { removeWhitespace: true, asciiOnly: true } },
    entryFileNames: "[name].cjs",
    chunkFileNames: "chunks/[name]-[hash].cjs",
    // Each file adds half a millisecond to startup, so a broker loads only two chunks: the command line and the node.
    codeSplitting: {
      groups: [
        { name: "line", test: CLI_MODULES, priority: 3 },
        { name: "streams", test: STREAM_MODULES, priority: 2, includeDependenciesRecursively: false },
        { name: "node", test: NODE_MODULES, priority: 1 }
      ]
    },
    comments: false
  })
  await build.close()
  return output.filter((file) => file.type === "chunk")
}

function checkImports(chunks: ReadonlyArray<OutputChunk>): void {
  const own = new Set([...chunks.map((chunk) => chunk.fileName), "../admin/command.cjs"])
  for (const chunk of chunks) {
    for (const name of [...chunk.imports, ...chunk.dynamicImports]) {
      const known =
        own.has(name) || name.startsWith("node:") || builtinModules.includes(name) || NATIVE_EXTRAS.includes(name)
      if (!known) throw new Error(`${chunk.fileName} still imports "${name}": the package would need a dependency.`)
    }
  }
}

/** Checks that startup loads neither effect/Schema nor streams. A single static import would be enough. */
function checkStart(chunks: ReadonlyArray<OutputChunk>): void {
  const imported = chunks.filter(({ name }) => name === "line" || name === "node").flatMap(({ imports }) => imports)
  if (imported.some((file) => file.startsWith("chunks/streams-"))) {
    throw new Error("A standalone node would load effect's streams at startup. Import their user dynamically.")
  }
  const loaded = chunks.filter(({ name }) => name === "line" || name === "node").flatMap(({ moduleIds }) => moduleIds)
  if (loaded.some((id) => id.endsWith("/effect/dist/Schema.js"))) {
    throw new Error(
      "A standalone node would load effect/Schema at startup. Import the module that uses it dynamically."
    )
  }
}

/**
 * Writes the ES module wrapper and the types of `chronik-effect/testing`. The types may refer only to those of the
 * promise client.
 */
async function testingEntry(): Promise<void> {
  writeFileSync(
    join(DIST, "testing.js"),
    'import testing from "./testing.cjs"\nexport const { startBroker } = testing\n'
  )
  // The reference declares AsyncDisposable, which TypeScript does not know by default.
  const types = `/// <reference lib="esnext.disposable" />\n${await declaration("testing")}`
  if (/^import (?!.*"\.\/admin\/AdminApi\.ts")/m.test(types))
    throw new Error("testing.d.ts imports a module whose types are not published.")
  writeFileSync(join(DIST, "testing.d.ts"), types.replace("AdminApi.ts", "AdminApi.js"))
  writeFileSync(join(DIST, "testing.d.cts"), types.replace("AdminApi.ts", "AdminApi.cjs"))
}

/**
 * Builds the Effect layers that the package exports. They are not bundled with effect, because they must use the
 * importing program's copy.
 */
async function layersEntry(): Promise<void> {
  const build = await rolldown({
    input: join(ROOT, "src/index.ts"),
    external: [/^effect\//, /testing\.ts$/, /admin\/index\.ts$/],
    logLevel: "warn"
  })
  const paths = (id: string) => id.replace(/^.*\/(testing|admin\/index)\.ts$/, "./$1.js")
  await build.write({ file: join(DIST, "index.js"), format: "esm", paths, comments: false })
  await build.close()
  writeFileSync(join(DIST, "index.d.ts"), (await declaration("index")).replaceAll('.ts"', '.js"'))
}

async function declaration(name: string): Promise<string> {
  const source = join(ROOT, `src/${name}.ts`)
  const { code, errors } = await isolatedDeclaration(source, readFileSync(source, "utf8"))
  if (errors.length > 0) throw new Error(`${name}.d.ts: ${errors.map((error) => error.message).join("; ")}`)
  return code
}

/** Returns the folder of the npm package that contains a module. */
function packageOf(moduleId: string): string | undefined {
  const match = /^(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(moduleId)
  return match?.[1]
}

function licenses(moduleIds: ReadonlyArray<string>): void {
  const folders = new Set<string>()
  for (const id of moduleIds) {
    const folder = packageOf(id)
    if (folder !== undefined) folders.add(folder)
  }
  const notices = [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry))
    const text =
      file === undefined ? "(the package has no license file)" : readFileSync(join(folder, file), "utf8").trim()
    return `${name} ${version} (${license})\n${"-".repeat(60)}\n${text}\n`
  })
  writeFileSync(STAMP, `chronik-effect bundles these packages.\n\n${notices.join("\n")}`)
}

function packedBytes(): number {
  const [report] = JSON.parse(
    execFileSync("npm", ["pack", "--dry-run", "--json", "--ignore-scripts"], {
      cwd: REPOSITORY,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"]
    })
  )
  return report.size
}

/** Whether all build inputs are older than the last build's output. */
function upToDate(): boolean {
  if (!existsSync(STAMP)) return false
  const builtMs = statSync(STAMP).mtimeMs
  const sources = ["package.json", "package-lock.json", ...BUILD_SCRIPTS.map((name) => `packages/cli/${name}.ts`)]
  for (const folder of ["packages/core/src", "packages/server/src", "packages/cli/src", "packages/console"]) {
    const files = readdirSync(join(REPOSITORY, folder), { recursive: true, encoding: "utf8" })
    sources.push(folder, ...files.map((file) => join(folder, file)))
  }
  return sources.every((path) => statSync(join(REPOSITORY, path)).mtimeMs < builtMs)
}

if (process.argv.includes("--if-changed") && upToDate()) process.exit()
rmSync(DIST, { recursive: true, force: true })
mkdirSync(DIST, { recursive: true })
const chunks = await bundle()
checkImports(chunks)
checkStart(chunks)
await testingEntry()
await layersEntry()
const adminModules = await buildAdmin(join(DIST, "admin"))
licenses([...chunks.flatMap(({ moduleIds }) => moduleIds), ...consoleModules, ...adminModules])
for (const chunk of chunks) {
  const path = join(DIST, chunk.fileName)
  console.log(`${(statSync(path).size / 1_000).toFixed(1).padStart(8)} kB  ${relative(dirname(DIST), path)}`)
}
const packed = packedBytes()
console.log(`${(packed / 1_000).toFixed(1).padStart(8)} kB  packed (limit ${PACKED_BYTES_MAX / 1_000} kB)`)
if (packed > PACKED_BYTES_MAX)
  throw new Error(`The packed package has ${packed} bytes, which exceeds the limit of ${PACKED_BYTES_MAX}.`)
