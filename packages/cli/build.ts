/**
 * Builds what is published: `npm run build` → `packages/cli/dist`. npm runs it with `--if-changed` before it packs the
 * repository, also when somebody installs it from git: then nothing is done while no source is newer than the last build.
 *
 * ```
 * dist/main.cjs     the program; small, loads a command's chunk when it is asked for
 * dist/testing.cjs  startBroker for `require`, and dist/testing.js for `import`: one copy of the code, whoever loads it
 * dist/index.js     the layers for programs built on Effect; imports the caller's effect and testing.js
 * dist/admin/       the client of the admin port, by itself: with the caller's effect, and with promises for all others
 * dist/chunks/      what they share, and the commands
 * dist/LICENSES.txt the notices of the packages that are bundled
 * ```
 * CommonJS, because Jest and old TypeScript projects load nothing else without flags, and everybody can load it.
 * Everything is bundled, so the package has no dependency; native extras are looked up at run time where the user has them.
 * The build fails when the packed result would be larger than the limit, or when something is left to import that is
 * neither Node's nor such an extra.
 */
import { execFileSync } from "node:child_process"
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs"
import { builtinModules, createRequire } from "node:module"
import { dirname, join, relative } from "node:path"
import { type OutputChunk, type Plugin, rolldown } from "rolldown"
import { isolatedDeclaration } from "rolldown/experimental"
import { buildConsole } from "../console/build.ts"

const ROOT = import.meta.dirname
const REPOSITORY = join(ROOT, "../..")
const DIST = join(ROOT, "dist")
/** Written last: what stands here is complete. */
const STAMP = join(DIST, "LICENSES.txt")
const PACKED_BYTES_MAX = 3_000_000
/** Those that are loaded at the start of a broker. */
const TAKEN = new Set(["node:fs", "node:net", "node:os", "node:path", "node:zlib", "node:module", "node:timers"])
/** The command line itself, with the few modules of effect that it needs: all that a help page or `cluster dev` loads. */
const LINE =
  /^\0|\/packages\/cli\/src\/(args|settings|render\/(paint|help)|commands\/(Starter|Flags)|dev\/DevLink|Cli|Commands|ClusterCommands|ClientFlags|CliFailure|Version)|\/server\/src\/config\/(Listeners|NodeDefaults)|\/effect\/dist\/(Result|Equivalence|Function|Pipeable|Reducer|Equal|Hash|Formatter|Redactable|Predicate|Inspectable|Utils|internal\/(record|doNotation|option|equal|predicate|stackTraceLimit|core|result))\.js/
/** A node alone, with all that it imports: what only clusters, the admin port and logins need is loaded with them. */
const NODE = /\/server\/src\/Standalone\.ts|\/cli\/src\/commands\/Serve\.ts/
/**
 * The timers of Node itself, taken when the package is loaded. A broker that runs inside a test must not stand still when the
 * test replaces the global ones by fake ones, and some test environments have no `setImmediate` at all.
 */
const TIMERS: Record<string, [string, string]> = Object.fromEntries(
  ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "setImmediate", "clearImmediate"].flatMap((name) => [
    [name, ["node:timers", name]],
    [`globalThis.${name}`, ["node:timers", name]]
  ])
)
/** Loaded where they are installed, never needed. */
const NATIVE_EXTRAS = ["msgpackr-extract"]

/**
 * Node's modules are taken as the objects that they are. An `import` of one reads its every export, which loads what Node
 * itself loads late: the streams of `fs`, for one, 3 ms of a start. Getters are therefore left out.
 */
const builtins: Plugin = {
  name: "builtins",
  resolveId: (id) => (TAKEN.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !TAKEN.has(name)) return undefined
    const fields = Object.entries(Object.getOwnPropertyDescriptors(createRequire(import.meta.url)(name)))
    const names = fields.filter(([key, field]) => "value" in field && /^[a-zA-Z_]\w*$/.test(key) && key !== "default")
    const exports = names.map(([key]) => `export const ${key} = builtin.${key}`)
    return [`const builtin = process.getBuiltinModule("${name}")`, ...exports, "export default builtin"].join("\n")
  }
}

/** Dear to load, and needed by few starts: loaded when something of it is called. */
const LATE = new Set(["node:crypto", "node:worker_threads"])

const lateBuiltins: Plugin = {
  name: "late-builtins",
  resolveId: (id) => (LATE.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !LATE.has(name)) return undefined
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
 * The codec thread's program, whole in one text: a file of its own would be lost when somebody bundles `testing.js` again.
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
 * What a chunk uses of the two large ones is taken once, when it is loaded. Otherwise each use is a look-up among a thousand exports and
 * a call of a getter, which V8 cannot see through. Both are whole by then, and the only export that is ever assigned anew is so by
 * simulations alone (`io/Runtime`).
 */
const takenOnce: Plugin = {
  name: "taken-once",
  renderChunk: (whole) =>
    ["require_line", "require_node"].reduce((code, chunk) => {
      const uses = new RegExp(`\\b${chunk}\\.([\\w$]+)`, "g")
      const names = new Set(Array.from(code.matchAll(uses), ([, name]) => name))
      const taken = [...names].map((name) => `const ${chunk}_${name} = ${chunk}.${name};`).join("")
      const loaded = new RegExp(`^const ${chunk} = require\\(.*$`, "m")
      if (names.size > 0 && !loaded.test(code))
        throw new Error(`A chunk uses ${chunk}, and it is not seen where it loads it.`)
      return code.replace(uses, `${chunk}_$1`).replace(loaded, (line) => line + taken)
    }, whole)
}

const consoleModules: Array<string> = []

/** The web console: texts in a chunk that is loaded when somebody opens it. */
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
      !TAKEN.has(id) &&
      !LATE.has(id) &&
      (id.startsWith("node:") || builtinModules.includes(id) || NATIVE_EXTRAS.includes(id)),
    plugins: [builtins, lateBuiltins, codecThread, consoleFiles, takenOnce],
    treeshake: true,
    // hdr-histogram-js names zlib in an eval, for encodings that the benchmark does not use.
    checks: { eval: false },
    transform: { inject: TIMERS },
    logLevel: "warn"
  })
  const { output } = await build.write({
    dir: DIST,
    format: "cjs",
    // `src/CodeCache.ts` runs chunks as scripts, which cannot import.
    dynamicImportInCjs: false,
    // Names stay: a stack in a bug report should say where it was. Measured, mangling wins no start-up time.
    // One character beyond ASCII would make V8 keep the whole text in two bytes each.
    minify: { compress: true, mangle: false, codegen: { removeWhitespace: true, asciiOnly: true } },
    entryFileNames: "[name].cjs",
    chunkFileNames: "chunks/[name]-[hash].cjs",
    // Every file costs a start half a millisecond: what a broker needs comes in two, the command line and the node.
    codeSplitting: {
      groups: [
        { name: "line", test: LINE, priority: 2 },
        { name: "node", test: NODE, priority: 1 }
      ]
    },
    comments: false
  })
  await build.close()
  return output.filter((file) => file.type === "chunk")
}

function checkImports(chunks: ReadonlyArray<OutputChunk>): void {
  const own = new Set(chunks.map((chunk) => chunk.fileName))
  for (const chunk of chunks) {
    for (const name of [...chunk.imports, ...chunk.dynamicImports]) {
      const known =
        own.has(name) || name.startsWith("node:") || builtinModules.includes(name) || NATIVE_EXTRAS.includes(name)
      if (!known) throw new Error(`${chunk.fileName} still imports "${name}": the package would need a dependency.`)
    }
  }
}

/** One import is enough to make every start load it. */
function checkStart(chunks: ReadonlyArray<OutputChunk>): void {
  const loaded = chunks.filter(({ name }) => name === "line" || name === "node").flatMap(({ moduleIds }) => moduleIds)
  if (loaded.some((id) => id.endsWith("/effect/dist/Schema.js"))) {
    throw new Error("A node alone would load effect/Schema at its start: import what uses it where it is needed.")
  }
}

/** The module for `import`, and the types: written from the source alone, as its exported types name no inner module. */
async function testingEntry(): Promise<void> {
  writeFileSync(
    join(DIST, "testing.js"),
    'import testing from "./testing.cjs"\nexport const { startBroker } = testing\n'
  )
  // For AsyncDisposable, which TypeScript does not know by default.
  const types = `/// <reference lib="esnext.disposable" />\n${await declaration("testing")}`
  if (/^import /m.test(types)) throw new Error("testing.d.ts imports something: its exported types must stand alone.")
  writeFileSync(join(DIST, "testing.d.ts"), types)
  writeFileSync(join(DIST, "testing.d.cts"), types)
}

/** The layers: not bundled with anything, they must use the effect of the program that imports them. */
async function layersEntry(): Promise<void> {
  const build = await rolldown({
    input: join(ROOT, "src/index.ts"),
    external: [/^effect\//, /testing\.ts$/],
    logLevel: "warn"
  })
  const paths = (id: string) => (id.endsWith("testing.ts") ? "./testing.js" : id)
  await build.write({ file: join(DIST, "index.js"), format: "esm", paths, comments: false })
  await build.close()
  writeFileSync(join(DIST, "index.d.ts"), (await declaration("index")).replaceAll("./testing.ts", "./testing.js"))
}

/** Small and without a dependency: it is not bundled with the broker, which its users need not load. */
async function adminEntries(): Promise<void> {
  const folder = join(ROOT, "src/admin")
  const out = join(DIST, "admin")
  for (const [name, format, ending] of [
    ["index", "esm", "js"],
    ["promises", "esm", "js"],
    ["promises", "cjs", "cjs"]
  ] as const) {
    const external = [/^effect\//, ...(name === "index" ? [/promises\.ts$/] : [])]
    const build = await rolldown({ input: join(folder, `${name}.ts`), external, logLevel: "warn" })
    const paths = (id: string) => (id.endsWith("promises.ts") ? "./promises.js" : id)
    await build.write({ file: join(out, `${name}.${ending}`), format, paths, comments: false })
    await build.close()
  }
  for (const name of ["AdminApi", "index", "promises"]) {
    const types = await declaration(`admin/${name}`)
    writeFileSync(join(out, `${name}.d.ts`), types.replaceAll('.ts"', '.js"'))
    if (name !== "index") writeFileSync(join(out, `${name}.d.cts`), types.replaceAll('.ts"', '.cjs"'))
  }
}

async function declaration(name: string): Promise<string> {
  const source = join(ROOT, `src/${name}.ts`)
  const { code, errors } = await isolatedDeclaration(source, readFileSync(source, "utf8"))
  if (errors.length > 0) throw new Error(`${name}.d.ts: ${errors.map((error) => error.message).join("; ")}`)
  return code
}

/** The folder of the npm package a module lies in. */
function packageOf(moduleId: string): string | undefined {
  const match = /^(.*\/node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(moduleId)
  return match?.[1]
}

function licenses(chunks: ReadonlyArray<OutputChunk>): void {
  const folders = new Set<string>()
  for (const id of [...chunks.flatMap(({ moduleIds }) => moduleIds), ...consoleModules]) {
    const folder = packageOf(id)
    if (folder !== undefined) folders.add(folder)
  }
  const notices = [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry))
    const text =
      file === undefined ? "(the package carries no licence file)" : readFileSync(join(folder, file), "utf8").trim()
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

/** Whether all that a build reads is older than what it wrote. */
function upToDate(): boolean {
  if (!existsSync(STAMP)) return false
  const builtMs = statSync(STAMP).mtimeMs
  const sources = ["package.json", "package-lock.json", "packages/cli/build.ts"]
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
await adminEntries()
licenses(chunks)
for (const chunk of chunks) {
  const path = join(DIST, chunk.fileName)
  console.log(`${(statSync(path).size / 1_000).toFixed(1).padStart(8)} kB  ${relative(dirname(DIST), path)}`)
}
const packed = packedBytes()
console.log(`${(packed / 1_000).toFixed(1).padStart(8)} kB  packed (limit ${PACKED_BYTES_MAX / 1_000} kB)`)
if (packed > PACKED_BYTES_MAX)
  throw new Error(`The packed package has ${packed} bytes, and ${PACKED_BYTES_MAX} is the limit.`)
