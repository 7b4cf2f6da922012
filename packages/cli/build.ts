/**
 * Builds the published package: `npm run build` → `packages/cli/dist`. npm runs the build with `--if-changed` before it
 * packs the repository, which includes installs from git. That flag skips the build if the bundle is current
 * (`buildStamp.cjs`).
 *
 * The `prepare` script belongs to this workspace, and the root package has `prepack`. npm warns every user who installs a package
 * that has its own `prepare` script.
 *
 * ```
 * dist/main.cjs     the program; small, loads each command's chunk on demand
 * dist/testing.cjs  the test kit for `require`; dist/testing.js wraps it for `import`, so both share one copy,
 *                   and first runs dist/testing/preload.cjs, which caches its compiled code
 * dist/testing/     the kit for Vitest, Jest and Effect; each imports the caller's copy of that package
 * dist/embedded.cjs a broker without the test kit; dist/embedded.js wraps it
 * dist/index.js     the layers for Effect programs; imports the caller's effect and embedded.js
 * dist/admin/       the standalone admin client, in an Effect version and a promise version
 * dist/queue/       the job queue with its own copy of effect, and an adapter that imports the caller's
 * dist/topics/      the same for topics; its engine shares dist/queue/client.cjs
 * dist/chunks/      shared code and the commands
 * dist/LICENSES.txt the license notices of the bundled packages
 * dist/sbom.cdx.json the list of the bundled packages, for scanners
 * ```
 * The output is CommonJS, because Jest loads nothing else without flags. Everything is
 * bundled, so the package has no dependencies; optional native addons are looked up at run time. The build fails if an
 * import remains that is neither a Node module nor such an addon. `npm run installed` checks the packed size.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import { builtinModules } from "node:module"
import { join, relative } from "node:path"
import type { OutputChunk } from "rolldown"
import { buildAdmin, separateClient } from "./build/Admin.ts"
import { bundledModules, bundler, NODE_CHECK } from "./build/Bundler.ts"
import { checkImports, checkStart, NATIVE_EXTRAS, posixId } from "./build/Checks.ts"
import { buildEntries, buildLibraries, TYPED_ENTRIES } from "./build/Entries.ts"
import { licenseNotices } from "./build/Notices.ts"
import { packagesOf, readManifest } from "./build/Packages.ts"
import {
  builtins,
  builtinsWithoutRequire,
  consoleFiles,
  hoistImports,
  keepPrivateMethods,
  LAZY_BUILTINS,
  lazyBuiltins,
  STARTUP_BUILTINS,
  threadPrograms
} from "./build/Plugins.ts"
import { sbom } from "./build/Sbom.ts"
import { realTime } from "./build/Timers.ts"
import { buildTypes } from "./build/Types.ts"
import { beginBuild, isCurrent } from "./buildStamp.cjs"

const ROOT = import.meta.dirname
const REPOSITORY = join(ROOT, "../..")
const DIST = join(ROOT, "dist")
/**
 * The modules of the `line` chunk: the command line and the few effect modules that it needs. A help page or `cluster
 * dev` loads nothing else.
 */
const CLI_MODULES = [
  /^\0/,
  /\/cli\/src\/(args|settings|render\/(help|duration)|process\/(ParentWatch|Version)|dev\/DevLink|Cli|Commands)/,
  /\/admin\/src\/transport\/Local(Key|Cluster)/,
  /\/core\/src\/text\/Plural/,
  /\/server\/src\/config\/(Listeners|NodeDefaults)/,
  /\/platform\/src\/(terminal|files\/BusyFiles)/,
  /\/effect\/dist\/(Result|Equivalence|Function|Pipeable|Reducer|Equal|Hash|Formatter|Redactable|Predicate|Inspectable|Utils|internal\/(record|doNotation|option|equal|predicate|stackTraceLimit|core|result))\.js/
]
/**
 * The modules of the `node` chunk: a standalone node and its imports. Code for clusters, the admin port and
 * authentication is loaded on demand.
 */
const NODE_MODULES = /\/server\/src\/Standalone\.ts|\/cli\/src\/commands\/serve\/Serve\.ts/
/**
 * Effect's streams and file system. Startup does not use them, but effect's `Logger` imports them, which would put them
 * into the `node` chunk.
 */
const STREAM_MODULES =
  /\/effect\/dist\/(Stream|Channel|Sink|FileSystem|PlatformError|ByteSize|PathFilter|internal\/(glob|pathFilter|stream))\.js/

async function bundle(): Promise<ReadonlyArray<OutputChunk>> {
  const build = await bundler({
    input: {
      main: join(ROOT, "src/Bundled.ts"),
      embedded: join(ROOT, "../embedded/src/index.ts"),
      testing: join(ROOT, "src/exports/testing.ts")
    },
    platform: "node",
    external: (id) =>
      !STARTUP_BUILTINS.has(id) &&
      !LAZY_BUILTINS.has(id) &&
      (id.startsWith("node:") || builtinModules.includes(id) || NATIVE_EXTRAS.includes(id)),
    plugins: [
      builtins,
      lazyBuiltins,
      builtinsWithoutRequire,
      realTime,
      threadPrograms,
      consoleFiles,
      separateClient,
      hoistImports,
      keepPrivateMethods
    ],
    // The `streams` group requires this.
    preserveEntrySignatures: "allow-extension",
    // Otherwise an unused layer of platform-node is kept for reading `http.createServer`, and brings in WebSockets.
    treeshake: { propertyReadSideEffects: false },
    // `serve` imports some modules of the `node` chunk on demand, which matters only when it runs from the sources.
    checks: { ineffectiveDynamicImport: false }
  })
  const { output } = await build.write({
    dir: DIST,
    format: "cjs",
    // Turn `import()` into `require`, because `src/process/CodeCache.ts` runs chunks as scripts, which cannot import.
    dynamicImportInCjs: false,
    // The names of functions and classes are kept, so that stack traces in bug reports are readable. The output is
    // ASCII, because a single other character would make V8 store the whole source with two bytes per character.
    minify: {
      compress: true,
      mangle: { toplevel: false, keepNames: true },
      codegen: { removeWhitespace: true, asciiOnly: true }
    },
    postBanner: ({ isEntry, name }) => (isEntry && name !== "main" ? NODE_CHECK : ""),
    entryFileNames: "[name].cjs",
    chunkFileNames: "chunks/[name]-[hash].cjs",
    // Each file adds half a millisecond to startup, so a broker loads only two chunks: the command line and the node.
    codeSplitting: {
      groups: [
        { name: "line", test: (id) => CLI_MODULES.some((pattern) => pattern.test(posixId(id))), priority: 3 },
        {
          name: "streams",
          test: (id) => STREAM_MODULES.test(posixId(id)),
          priority: 2,
          includeDependenciesRecursively: false
        },
        { name: "node", test: (id) => NODE_MODULES.test(posixId(id)), priority: 1 }
      ]
    },
    comments: false
  })
  await build.close()
  return output.filter((file) => file.type === "chunk")
}

if (process.argv.includes("--if-changed") && isCurrent()) process.exit()
const endBuild = beginBuild()
rmSync(DIST, { recursive: true, force: true })
mkdirSync(DIST, { recursive: true })
const chunks = await bundle()
checkImports(chunks)
checkStart(chunks)
await buildEntries(DIST, chunks)
await buildTypes(DIST, TYPED_ENTRIES)
await buildAdmin(join(DIST, "admin"))
await buildLibraries(DIST)
const packages = packagesOf(bundledModules)
const manifests = packages.map(({ manifest }) => manifest)
writeFileSync(join(DIST, "LICENSES.txt"), licenseNotices(packages))
writeFileSync(join(DIST, "sbom.cdx.json"), sbom(readManifest(REPOSITORY), manifests))
endBuild(packages.map(({ folder }) => relative(REPOSITORY, join(folder, "package.json"))))
console.error(`Built ${relative(REPOSITORY, DIST)}, which bundles ${packages.length} packages.`)
