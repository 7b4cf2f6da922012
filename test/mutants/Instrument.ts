/** Lets Stryker compile all mutants of some files into those files, each behind a switch. Stryker is installed on first use. */
import { execFileSync } from "node:child_process"
import { existsSync, readFileSync } from "node:fs"
import { stripTypeScriptTypes } from "node:module"
import { resolve } from "node:path"

const STRYKER = "@stryker-mutator/instrumenter"
const VERSION = "10.3.0"
export const CACHE = resolve(import.meta.dirname, "../../node_modules/.cache/mutants")

export interface Mutant {
  readonly id: number
  readonly file: string
  /** The text of the line on which the mutant starts. */
  readonly line: string
  /** The line number and the change. */
  readonly description: string
  /** Identifies the mutant across edits of other lines. */
  readonly key: string
}

/** The parts of Babel's `NodePath` that are used here. */
interface Path {
  readonly node: { type: string; value?: unknown } & Partial<Record<"callee" | "test" | "id", { name?: string }>> & {
      key?: { name?: string; id?: { name: string } }
      expression?: Path["node"]
    }
}

interface Position {
  readonly line: number
  readonly column: number
}

interface StrykerMutant {
  readonly id: string
  readonly fileName: string
  readonly mutatorName: string
  readonly replacement: string
  readonly status?: string
  readonly location: { readonly start: Position; readonly end: Position }
}

/** Correct code never fails an assertion, so no test can notice a weaker one. */
const shouldIgnore = ({ node }: Path): string | undefined => {
  const named = node.callee ?? node.expression?.callee ?? node.test ?? node.id ?? node.key?.id ?? node.key
  return /^(assert|unreachable$|rethrowAssertion$|costlyAssertions$)/.test(named?.name ?? "") ? "assertion" : undefined
}

const shorten = (code: string): string => code.replace(/\s+/g, " ").replace(/(?<=^.{110}).+/, "…")

/** Stryker's own switches call functions that look up strings, which is too slow for inner loops. `worker.ts` defines ours. */
const withFastSwitches = (code: string): string =>
  code
    .replace(/stryMutAct_\w+\("(\d+)"\)/g, "(mutants.active === $1 && mutants.hit())")
    .replace(/stryCov_\w+\(("[\d", ]+)\)/g, (_, ids: string) => `(${ids.replace(/"(\d+)"/g, "mutants.counts[$1]++")})`)

export const instrument = async (
  paths: ReadonlyArray<string>
): Promise<{ sources: Record<string, string>; mutants: Array<Mutant>; idsEnd: number }> => {
  const prefix = resolve(CACHE, VERSION)
  const entry = resolve(prefix, "node_modules", STRYKER, "dist/src/index.js")
  if (!existsSync(entry)) execFileSync("npm", ["install", "--no-audit", "--prefix", prefix, `${STRYKER}@${VERSION}`])
  const { Instrumenter } = await import(entry)
  const texts = new Map(paths.map((path) => [path, stripTypeScriptTypes(readFileSync(path, "utf8"))]))
  const logger = { debug() {}, info() {}, warn: console.warn, isDebugEnabled: () => false }
  const result: { files: Array<{ name: string; content: string }>; mutants: Array<StrykerMutant> } =
    await new Instrumenter(logger).instrument(
      [...texts].map(([name, content]) => ({ name, content, mutate: true })),
      { plugins: null, excludedMutations: [], ignorers: [{ shouldIgnore }], noHeader: true }
    )
  const repeats = new Map<string, number>()
  const mutants = result.mutants.flatMap(({ id, fileName: file, location: { start, end }, ...mutant }) => {
    const lines = texts
      .get(file)!
      .split("\n")
      .slice(start.line, end.line + 1)
    const original = lines.with(-1, lines.at(-1)!.slice(0, end.column)).join("\n").slice(start.column)
    const isProse = mutant.mutatorName === "StringLiteral" && /\w \w/.test(original)
    if (mutant.status === "Ignored" || isProse) return []
    const change = `${shorten(original)}  ->  ${shorten(mutant.replacement)}`
    const key = `${file} ${shorten(lines[0]!)} ${change}`
    repeats.set(key, (repeats.get(key) ?? 0) + 1)
    const description = `${start.line + 1}: ${change}`
    return [{ id: Number(id), file, line: lines[0]!, description, key: `${key} ${repeats.get(key)}` }]
  })
  const sources = Object.fromEntries(
    result.files.map(({ name, content }) => [resolve(name), withFastSwitches(content)])
  )
  return { sources, mutants, idsEnd: Math.max(-1, ...result.mutants.map(({ id }) => Number(id))) + 1 }
}
