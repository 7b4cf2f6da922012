/** Publishes the types of the package's entries: `src/exports/x.ts` gets `dist/x.d.ts`, and what entries share goes to `dist/types`. */
import { execFileSync } from "node:child_process"
import { Console } from "node:console"
import { createRequire } from "node:module"
import { dirname, join, posix } from "node:path"
import { type OutputChunk, type Plugin, rolldown } from "rolldown"
import { dts } from "rolldown-plugin-dts"
import { posixId } from "./Checks.ts"
import { contractTypes, expandedNamedTypes } from "./ContractTypes.ts"

export interface TypedEntry {
  /** The path below `src/exports`, without the extension. */
  readonly module: string
  /** Whether `require` can load the entry too. */
  readonly isDual?: boolean
  /** The only package that the types may import. */
  readonly peer?: string
  /** The entries whose types this one uses. A user's declarations can name those only if it imports them (TS2742). */
  readonly uses?: ReadonlyArray<string>
}

const SOURCE = join(import.meta.dirname, "../src/exports")
const TSC = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")
const TSCONFIG = join(import.meta.dirname, "tsconfig.types.json")
/** `npm pack --json` runs the build, which must therefore leave the standard output empty. */
const logger = new Console(process.stderr)
/** Only these packages may declare a public type. */
const PUBLISHED = /^@chronik-effect\/(core|queue|topics|admin|embedded|testkit)\//

/** The inferred types of the admin API would import Effect. */
const expandedContract: Plugin = {
  name: "expanded-contract",
  load: {
    order: "pre",
    filter: { id: /\/admin\/src\/api\/(Contract|NamedTypes)\.d\.ts$/ },
    handler: (id) => (id.endsWith("Contract.d.ts") ? contractTypes() : expandedNamedTypes())
  }
}

const entryOf = (fileName: string): string => fileName.replace(/\.d\.c?ts$/, "")

function checkImports(chunks: ReadonlyArray<OutputChunk>, { module, peer }: TypedEntry): void {
  const reached = new Set(chunks.filter(({ fileName }) => entryOf(fileName) === module))
  if (reached.size === 0) throw new Error(`The build has no types for ${module}.`)
  for (const { fileName, imports, moduleIds } of reached)
    for (const specifier of imports) {
      const chunk = chunks.find((one) => one.fileName === specifier)
      if (chunk !== undefined) reached.add(chunk)
      else if (specifier !== peer && !specifier.startsWith(`${peer}/`))
        throw new Error(
          `The public types of ${module} import "${specifier}" in ${fileName}. Declare a plain type instead, in one ` +
            `of these files:\n${moduleIds.map(posixId).join("\n")}`
        )
    }
}

async function bundleTypes(out: string, entries: ReadonlyArray<TypedEntry>, extension: "js" | "cjs"): Promise<void> {
  await using build = await rolldown({
    input: Object.fromEntries(entries.map(({ module }) => [module, join(SOURCE, `${module}.ts`)])),
    external: (id, _, isResolved) => !isResolved && /^[@a-z]/.test(id) && !PUBLISHED.test(id),
    treeshake: { moduleSideEffects: false },
    plugins: [expandedContract, dts({ dtsOnly: true, tsconfig: TSCONFIG, logger })],
    checks: { bundlerTimings: false },
    logLevel: "warn"
  })
  const { output } = await build.write({
    dir: out,
    entryFileNames: `[name].${extension}`,
    chunkFileNames: `types/[name]-[hash].${extension}`,
    postFooter: ({ fileName }) =>
      (entries.find(({ module }) => module === entryOf(fileName))?.uses ?? [])
        .map((used) => `import "./${posix.relative(posix.dirname(fileName), `${used}.${extension}`)}";`)
        .join("\n")
  })
  const chunks = output.filter((file) => file.type === "chunk")
  for (const entry of entries) checkImports(chunks, entry)
}

export async function buildTypes(out: string, entries: ReadonlyArray<TypedEntry>): Promise<void> {
  const duals = entries.filter(({ isDual }) => isDual)
  await bundleTypes(out, entries, "js")
  await bundleTypes(out, duals, "cjs")
  // These must compile without the types of Node. Only a compiler finds the use of a global such as `Buffer`.
  const files = duals.flatMap(({ module }) => ["ts", "cts"].map((extension) => join(out, `${module}.d.${extension}`)))
  const flags = "--ignoreConfig --noEmit --skipDefaultLibCheck --module nodenext --target esnext".split(" ")
  execFileSync(process.execPath, [TSC, ...flags, ...files], { stdio: "inherit" })
}
