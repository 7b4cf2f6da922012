/**
 * Builds the admin clients into `dist/admin`, separately from the broker, so that their users do not load the broker.
 *
 * ```
 * index.js                   the Effect client and the RPC group; imports the caller's effect
 * promises.js, promises.cjs  the promise client, with its own copy of effect
 * command.cjs                the client of the command line, with its own copy of effect
 * *.d.ts, core/              the types; those of the promise client import no other package
 * ```
 */
import { execFileSync } from "node:child_process"
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { dirname, join, posix } from "node:path"
import { type Plugin, rolldown } from "rolldown"
import { type Call, calls, comment, namedTypes } from "./ContractTypes.ts"
import { CommonError } from "./src/admin/Errors.ts"

const SOURCE = join(import.meta.dirname, "src/admin")
const TIMER_NAMES = ["setTimeout", "clearTimeout", "setImmediate", "clearImmediate"]
const TIMERS = "\0timers"

/** Gives the bundled effect Node's own timers where they exist, so that a test's fake timers do not stall a call. */
const realTimers: Plugin = {
  name: "real-timers",
  resolveId: (id) => (id === TIMERS ? id : undefined),
  load: (id) =>
    id === TIMERS
      ? `export const { ${TIMER_NAMES} } = globalThis.process?.getBuiltinModule?.("node:timers") ?? globalThis`
      : undefined
}

/** `NodeHttpClient` imports these modules on demand, for undici and WebSockets. The command line uses neither. */
const UNUSED_IMPORTS = /^\.\/(Undici|internal\/upgrade)\.js$/

const withoutUnusedImports: Plugin = {
  name: "without-unused-imports",
  resolveId: (id) => (UNUSED_IMPORTS.test(id) ? "\0unused" : undefined),
  load: (id) => (id === "\0unused" ? "export {}" : undefined)
}

/** Resolves the program's import of its admin client to `command.cjs`. All of its importers are in `dist/chunks`. */
export const separateClient: Plugin = {
  name: "separate-client",
  resolveId: (id) => (id.endsWith("/admin/NodeClient.ts") ? { id: "../admin/command.cjs", external: true } : undefined)
}

/** Returns the ids of the bundled modules. */
async function bundle(out: string): Promise<ReadonlyArray<string>> {
  const effects = await rolldown({ input: join(SOURCE, "index.ts"), external: [/^effect(\/|$)/], logLevel: "warn" })
  await effects.write({ file: join(out, "index.js"), format: "esm", comments: false })
  await effects.close()
  const inject = TIMER_NAMES.flatMap((name) => [name, `globalThis.${name}`].map((use) => [use, [TIMERS, name]]))
  const promises = await rolldown({
    input: join(SOURCE, "promises.ts"),
    plugins: [realTimers],
    transform: { inject: Object.fromEntries(inject) },
    treeshake: { propertyReadSideEffects: false },
    logLevel: "warn"
  })
  const minify = { compress: true, mangle: false, codegen: { removeWhitespace: true, asciiOnly: true } }
  await promises.write({ file: join(out, "promises.js"), format: "esm", minify, comments: false })
  const { output } = await promises.write({ file: join(out, "promises.cjs"), format: "cjs", minify, comments: false })
  await promises.close()
  const command = await rolldown({
    input: join(SOURCE, "NodeClient.ts"),
    platform: "node",
    plugins: [withoutUnusedImports],
    treeshake: { propertyReadSideEffects: false },
    logLevel: "warn"
  })
  const file = join(out, "command.cjs")
  const written = await command.write({ file, format: "cjs", codeSplitting: false, minify, comments: false })
  await command.close()
  return [...output[0].moduleIds, ...written.output[0].moduleIds]
}

const COMMON_TAGS = CommonError.members.map(({ identifier }) => identifier)

const callType = ({ name, doc, input, output, errors, isStream }: Call): string =>
  `${comment(doc)}readonly ${name}: {
  readonly request: ${input ?? "Record<never, never>"}
  readonly result: ${output}
  readonly error: Failure<${[...new Set([...errors, ...COMMON_TAGS])].map((tag) => `"${tag}"`).join(" | ")}>
  readonly isStream: ${isStream}
}`

/** Returns the declarations of `src/admin/Contract.ts`, expanded so that they need no other package. */
const contractTypes = (): string =>
  [
    '/// <reference lib="es2018.asynciterable" />',
    ...namedTypes.map(({ name, doc, type }) => `${comment(doc)}export type ${name} = ${type}`),
    `export type Failure<Tag> = Tag extends string ? Error & {
  readonly _tag: Tag
  /** Kafka's name for the error, such as \`TOPIC_ALREADY_EXISTS\`, if the broker returned one. */
  readonly code?: ErrorName
} : never`,
    `export interface Calls {\n${calls.map(callType).join("\n")}\n}\n`
  ].join("\n")

/** Runs `tsc`, which infers the types of the schemas. It writes one folder per package into `folder`. */
function emitTypes(folder: string): void {
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")
  const packages = dirname(import.meta.dirname)
  const compilerOptions = {
    ...{ noEmit: false, incremental: false, tsBuildInfoFile: null, noCheck: true },
    ...{ declaration: true, emitDeclarationOnly: true, rootDir: packages, outDir: folder },
    typeRoots: [join(packages, "../node_modules/@types")]
  }
  const include = [SOURCE, join(packages, "core/src/admin")]
  const project = join(folder, "tsconfig.json")
  writeFileSync(project, JSON.stringify({ extends: join(packages, "../tsconfig.json"), compilerOptions, include }))
  execFileSync(process.execPath, [tsc, "-p", project], { stdio: "inherit" })
}

const SPECIFIER = /(?<=^(?:import|export) .* from |import\()"([^"]+)"/gm

/** Copies the declarations of a module and of all that it imports. Returns the other packages that they import. */
function copyTypes(from: string, to: string, entry: string, format: "js" | "cjs"): ReadonlySet<string> {
  const modules = new Set([entry])
  const packages = new Set<string>()
  for (const module of modules) {
    const emitted = module.startsWith("core/") ? module.replace("core/", "core/src/") : `cli/src/admin/${module}`
    const types = module === "Contract" ? contractTypes() : readFileSync(join(from, `${emitted}.d.ts`), "utf8")
    const relocated = types.replace(SPECIFIER, (quoted, specifier: string) => {
      if (!/^(\.|@chronik-effect\/)/.test(specifier)) {
        packages.add(specifier)
        return quoted
      }
      const path = specifier.replace(/\.[jt]s$/, "")
      const target = path.startsWith(".")
        ? posix.join(posix.dirname(module), path)
        : path.replace("@chronik-effect/", "")
      modules.add(target)
      return `"./${posix.relative(posix.dirname(module), target)}.${format}"`
    })
    const file = join(to, `${module}.d.${format === "js" ? "ts" : "cts"}`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, relocated)
  }
  return packages
}

/** Returns the ids of the bundled modules, for the license notices. */
export async function buildAdmin(out: string): Promise<ReadonlyArray<string>> {
  const moduleIds = await bundle(out)
  const folder = mkdtempSync(join(tmpdir(), "chronik-types-"))
  try {
    emitTypes(folder)
    copyTypes(folder, out, "index", "js")
    for (const format of ["js", "cjs"] as const) {
      const [imported] = copyTypes(folder, out, "promises", format)
      if (imported !== undefined) throw new Error(`The types of the promise client import "${imported}".`)
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  return moduleIds
}
