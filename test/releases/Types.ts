/**
 * Has `tsc` compare a release's published types with today's. Each of today's exports must be assignable to the old one,
 * so that a program can still call it and read it. Options, which programs also write, must be assignable both ways.
 */
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { REPOSITORY } from "../install/InstallEnvironment.ts"
import { type Export, exportsOf } from "./Exports.ts"
import { installRelease, makeModuleFolder, TSC } from "./Project.ts"

/**
 * Members whose types depend on a Kafka API's name, or lead to such a member. `tsc` cannot relate two copies of those
 * conditional types, so only the manual and the examples check them.
 */
const UNRELATABLE: ReadonlyArray<readonly [type: RegExp, members: string]> = [
  [/^((Test|Remote)?(Broker|Cluster)|Kit|Requests)$/, '"faults" | "requests" | "waitForRequest" | "fork"'],
  [/^(Remote)?Faults$/, '"on"'],
  [/^Request(Filter|Query)$/, '"where"'],
  [/^KitFixtures$/, '"broker" | "cluster"']
]
/**
 * Reading these hooks would pass an instance of the release's error class to today's code, which no program can do. They
 * are compared as a program writes them, and the releases' programs call them.
 */
const ERROR_HOOKS = [/^Work(er)?Options$/, '"onDead" | "onError"'] as const
const MECHANISMS = ["never", "string", '"PLAIN"', '"plain"', "Uppercase<string>"]
/** These return a kit or a layer, whose service is compared under its own name. Only their parameters are compared. */
const FACTORIES = /^(startBroker|startCluster|connectBroker|layer|layerMemory|layerConfig)$/
/**
 * The types of service keys, RPC groups, schemas and fixtures are invariant, so even a new member would count as a break.
 * `AdminRequests` and `AdminResults` have the types that the schemas decode.
 */
const INVARIANT = /^(Broker|AdminRpcs|AdminSchemas|AdminViews|withBroker|withCluster|fixtures|test|it)$/

/** The changelog's breaks, as edits of the release's declarations. The rest of each type is still compared. */
const BREAKS: ReadonlyArray<readonly [file: string, from: RegExp, to: string]> = [
  ["admin/api/NamedTypes", /type ResetTo = /g, "$&{ readonly skip: number } | { readonly copyFrom: string } | "],
  ["admin/api/Contract", /readonly kinds\?: ReadonlyArray</g, '$&"member-rejected" | "records-lost" | '],
  ["admin/api/Contract", /readonly kind: "cluster" \| "topic" \| "group" \| "subject"/g, '$& | "transactionalId"'],
  [
    "admin/api/NamedTypes",
    /type Change = /g,
    '$&{ readonly call: "terminateTransaction"; readonly transactionalId: string; readonly startedAtMs?: number | undefined } | '
  ],
  ["admin/api/NamedTypes", /readonly level: "warning"/g, '$& | "notice"'],
  ["queue/api/Types", /(interface SentJob extends )Assumed<Identified>/g, "$1Identified"]
]

function applyBreaks(project: string): void {
  for (const [file, from, to] of BREAKS) {
    const path = join(project, "node_modules/released/packages/cli/dist/types", `${file}.d.ts`)
    const text = readFileSync(path, "utf8")
    assert(text.match(from), `The release's ${file} has no ${from}. Remove it from BREAKS.`)
    writeFileSync(path, text.replace(from, to))
  }
}

const keyOf = ({ entry, kind, name }: Export): string => `${entry} ${kind} ${name}`

/** A test broker's `from` takes a snapshot, which only the kit creates. `test/types` has programs that pass each form of it. */
const withoutFrom = (options: string): string => `Omit<NonNullable<${options}>, "from">`

const assignment = (from: string, to: string): string => `void ((value: ${from}): ${to} => value)`

function assignmentsOf({ entry, name, kind, arity, members }: Export): ReadonlyArray<string> {
  const args = kind === "value" || arity === 0 ? "" : `<${Array(arity).fill("never").join(", ")}>`
  const [old, now] = [`import("released${entry}").${name}${args}`, `import("chronik-effect${entry}").${name}${args}`]
  if (kind === "value") {
    const parametersOf = (path: string) => [
      assignment(`Parameters<typeof ${old}${path}>`, `Parameters<typeof ${now}${path}>`)
    ]
    if (FACTORIES.test(name)) return parametersOf("")
    // `tsc` infers a wrong type argument from another copy of the options' conditional type, so each kind is named.
    if (name === "connectQueue" && arity > 0)
      return MECHANISMS.map((type) => assignment(`typeof ${now}<${type}>`, `typeof ${old}<${type}>`))
    // Its job comes from today's stream, with today's errors.
    if (name === "failJob") {
      const job = `import("chronik-effect${entry}").StreamedJob<unknown>`
      return [
        assignment(`typeof ${now}`, `(job: ${job}, error: Parameters<typeof ${old}>[1]) => ReturnType<typeof ${old}>`)
      ]
    }
    if (name === "TestBroker") {
      return [assignment(withoutFrom(`Parameters<typeof ${old}.layer>[0]`), `Parameters<typeof ${now}.layer>[0]`)]
    }
    if (members.includes("layer")) return parametersOf(".layer")
    return INVARIANT.test(name) ? [] : [assignment(`typeof ${now}`, `typeof ${old}`)]
  }
  const omitted = [...UNRELATABLE, ERROR_HOOKS].find(([type]) => type.test(name))?.[1]
  const read = assignment(now, omitted === undefined ? old : `Omit<${old}, ${omitted}>`)
  if (name === "TestBrokerOptions") return [read, assignment(withoutFrom(old), now)]
  return name.endsWith("Options") ? [read, assignment(old, now)] : [read]
}

export function checkTypes(checkout: string, project: string): void {
  installRelease(checkout, project, "released")
  const cwd = makeModuleFolder(join(project, "types"))
  applyBreaks(project)
  // `test/tidy/released.test.ts` lists the exports that are gone.
  const kept = new Set(exportsOf(REPOSITORY).map(keyOf))
  const lines = exportsOf(checkout)
    .filter((one) => kept.has(keyOf(one)))
    .flatMap(assignmentsOf)
  writeFileSync(join(cwd, "compare.ts"), lines.join("\n"))
  const { status, stdout, stderr } = spawnSync(process.execPath, [TSC], { cwd, encoding: "utf8", maxBuffer: 1 << 26 })
  if (status !== 0) {
    const errors = stdout
      .replace(/import\("[^"]*"\)\./g, "")
      .replace(/^compare\.ts\((\d+),\d+\): /gm, (_, line) => `\n${lines[line - 1]}\n`)
    throw new Error(`Today's types are incompatible with the release's:\n${errors}${stderr}`)
  }
  console.log(`All ${lines.length} assignments between the release's types and today's compile.`)
}
