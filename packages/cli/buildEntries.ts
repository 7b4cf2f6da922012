/** Builds the small entries around the bundle. */
import { writeFileSync } from "node:fs"
import { join, posix, relative } from "node:path"
import { type OutputChunk, rolldown } from "rolldown"
import type { TypedEntry } from "./buildTypes.ts"

const SOURCE = join(import.meta.dirname, "src")

/** The modules that `exports` in package.json names. */
export const TYPED_ENTRIES: ReadonlyArray<TypedEntry> = [
  { module: "index", peer: "effect" },
  { module: "testing", isDual: true },
  { module: "admin/index", peer: "effect" },
  { module: "admin/promises", isDual: true }
]

/** Lets `import` load a CommonJS entry, so that both module systems share one copy of it. */
function wrap(out: string, { fileName, exports }: OutputChunk): void {
  const text = `import entry from "./${posix.basename(fileName)}"\nexport const { ${exports.join(", ")} } = entry\n`
  writeFileSync(join(out, fileName.replace(/\.cjs$/, ".js")), text)
}

/** Builds an entry that uses the caller's copy of a package, and the other entries. It bundles neither. */
async function adapter(out: string, module: string): Promise<void> {
  const build = await rolldown({
    input: join(SOURCE, `${module}.ts`),
    external: [/^effect\//, /\/(embedded|admin\/index)\.ts$/],
    logLevel: "warn"
  })
  const paths = (id: string) =>
    id.endsWith(".ts") ? `./${relative(join(SOURCE, module, ".."), id).replace(/\.ts$/, ".js")}` : id
  await build.write({ file: join(out, `${module}.js`), format: "esm", paths, comments: false })
  await build.close()
}

export async function buildEntries(out: string, chunks: ReadonlyArray<OutputChunk>): Promise<void> {
  for (const chunk of chunks) if (chunk.isEntry && chunk.name !== "main") wrap(out, chunk)
  await adapter(out, "index")
}
