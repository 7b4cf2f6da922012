/** Builds the small entries around the bundle. */
import { writeFileSync } from "node:fs"
import { join, posix } from "node:path"
import type { OutputChunk } from "rolldown"
import { bundler, NODE_CHECK } from "./Bundler.ts"
import { posixId } from "./Checks.ts"
import { builtinsWithoutRequire } from "./Plugins.ts"
import { realTime } from "./Timers.ts"
import type { TypedEntry } from "./Types.ts"

const SOURCE = join(import.meta.dirname, "../src/exports")

/** The packages that have a bundle of their own, and its path in `dist`. */
const BUNDLES: Readonly<Record<string, string>> = { embedded: "embedded", testkit: "testing", admin: "admin/index" }
const bundleOf = (id: string): string | undefined =>
  BUNDLES[/\/packages\/(\w+)\/src\/index\.ts$/.exec(posixId(id))?.[1] ?? ""]

/** The modules that `exports` in package.json names. */
export const TYPED_ENTRIES: ReadonlyArray<TypedEntry> = [
  { module: "index", peer: "effect", uses: ["admin/index", "admin/promises"] },
  { module: "testing", isDual: true, uses: ["admin/promises"] },
  { module: "testing/effect", peer: "effect", uses: ["testing", "admin/index"] },
  { module: "testing/jest", isDual: true, uses: ["testing"] },
  { module: "testing/vitest", peer: "vitest", uses: ["testing"] },
  { module: "admin/index", peer: "effect" },
  { module: "admin/promises", isDual: true },
  { module: "queue/index", isDual: true },
  { module: "queue/effect", peer: "effect", uses: ["queue/index"] },
  { module: "topics/index", peer: "effect" }
]

/** Lets `import` load a CommonJS entry, so that both module systems share one copy of it. */
function wrap(out: string, module: string, { exports }: OutputChunk, first = ""): void {
  const text = `${first}import entry from "./${posix.basename(module)}.cjs"\nexport const { ${exports.join(", ")} } = entry\n`
  writeFileSync(join(out, `${module}.js`), text)
}

/** Builds an entry that uses the caller's copy of a package, and the other entries. It bundles neither. */
async function adapter(
  out: string,
  module: string,
  extension: "js" | "cjs",
  frame: { postBanner?: string; footer?: string } = {}
): Promise<OutputChunk> {
  const build = await bundler({
    input: join(SOURCE, `${module}.ts`),
    external: (id) => /^(effect\/|node:|vitest$|@jest\/globals$)/.test(id) || bundleOf(id) !== undefined,
    makeAbsoluteExternalsRelative: false,
    // Otherwise the imports of unused modules remain.
    treeshake: { moduleSideEffects: [{ test: /^effect\//, sideEffects: false }] }
  })
  const paths = (id: string): string => {
    const entry = bundleOf(id)
    if (entry === undefined) return id
    return posix.relative(posix.dirname(module), `${entry}.${extension}`).replace(/^(?!\.)/, "./")
  }
  const format = extension === "js" ? "esm" : "cjs"
  const { output } = await build.write({
    file: join(out, `${module}.${extension}`),
    format,
    paths,
    ...frame,
    comments: false
  })
  await build.close()
  const kit = output[0].moduleIds
    .concat(output[0].imports)
    .find((id) => /\/packages\/testkit\/|^\.\/testing\.js$/.test(posixId(id)))
  if (module === "index" && kit !== undefined) throw new Error(`The Effect layers would load the test kit (${kit}).`)
  const effect = output[0].imports.find((id) => id.startsWith("effect/"))
  if (effect !== undefined && TYPED_ENTRIES.find((entry) => entry.module === module)?.peer !== "effect")
    throw new Error(`${module} would import ${effect}, which its users need not install. Remove that import.`)
  return output[0]
}

export async function buildEntries(out: string, chunks: ReadonlyArray<OutputChunk>): Promise<void> {
  const [embedded, kit] = ["embedded", "testing"].map((name) => chunks.find((one) => one.isEntry && one.name === name)!)
  wrap(out, "embedded", embedded!)
  wrap(out, "testing", kit!, 'import "./testing/preload.cjs"\n')
  const first = JSON.stringify(kit!.imports.filter((id) => id.startsWith("chunks/")))
  await adapter(out, "testing/preload", "cjs", { postBanner: NODE_CHECK, footer: `exports.preload(module, ${first})` })
  for (const module of ["index", "testing/effect", "testing/vitest"]) await adapter(out, module, "js")
  wrap(out, "testing/jest", await adapter(out, "testing/jest", "cjs"))
}

/** Builds the queue and the topics apart from the broker. Their engines share the Kafka client. */
export async function buildLibraries(out: string): Promise<void> {
  const options = { platform: "node", treeshake: { propertyReadSideEffects: false } } as const
  const promises = await bundler({
    ...options,
    input: {
      "queue/index": join(SOURCE, "queue/index.ts"),
      "topics/engine": join(SOURCE, "../../../topics/src/engine.ts")
    },
    plugins: [realTime, builtinsWithoutRequire]
  })
  // Line breaks are kept, because Node prints the source line of an uncaught error.
  const minify = {
    compress: true,
    mangle: { toplevel: false, keepNames: true },
    codegen: { removeWhitespace: false, asciiOnly: true }
  }
  const { output } = await promises.write({
    dir: out,
    entryFileNames: "[name].cjs",
    chunkFileNames: "queue/client.cjs",
    format: "cjs",
    postBanner: ({ isEntry }) => (isEntry ? NODE_CHECK : ""),
    minify,
    comments: false
  })
  await promises.close()
  for (const file of output) if (file.type === "chunk" && file.isEntry) wrap(out, file.name, file)
  for (const [module, engine] of [
    ["queue/effect", "index"],
    ["topics/index", "engine"]
  ]) {
    const effects = await bundler({
      ...options,
      input: join(SOURCE, `${module}.ts`),
      external: [/^effect\//, `./${engine}.ts`],
      makeAbsoluteExternalsRelative: false
    })
    const paths = { [`./${engine}.ts`]: `./${engine}.js` }
    await effects.write({ file: join(out, `${module}.js`), paths, comments: false })
    await effects.close()
  }
}
