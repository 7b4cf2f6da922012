/**
 * Two rules for Effect code. A service is required, so that the compiler reports missing wiring, and a failure is a
 * tagged error. The checks read syntax only, so they miss a string whose type is inferred from a variable or a call.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { parseAst } from "rolldown/parseAst"
import { expect, it } from "vitest"
import { listFiles, type Node, REPOSITORY, walk } from "./Source.ts"

/** A `Context.Reference` is a setting whose default is the production value, or a value of one fiber. */
const REFERENCES: Readonly<Record<string, string>> = {
  Addresses: "setting: the host's network, unless a simulation, the test kit or TLS between nodes replaces it",
  ClusterTiming: "setting: real time, unless a test cluster replaces it",
  CodecPool: "setting: the process's codec threads, which hold no state of a node",
  ConnectionPurpose: "per fiber: which connection a call shares",
  ConnectionWatch: "setting: a plain fiber for every client outside a node",
  CurrentRole: "per fiber: why a call goes to its broker",
  FetchWaitMs: "setting: the wait that the client asked for, unless the test kit shortens it",
  GroupsMax: "per fiber: the limit of one survey of readers",
  Owner: "per fiber: the queue worker to which the fiber belongs",
  Ports: "setting: the host's ports, unless a simulation, the test kit or TLS between nodes replaces them",
  Preselected: "per fiber: marks one trace",
  Release: "setting: this release, unless an upgrade test acts as another",
  RequestGate: "per fiber: the rehearsal, or the merged requests, that the fiber belongs to",
  RequestStages: "per fiber: the stages of the current request",
  ReportFindings: "per fiber: the response of the current admin call",
  RetryMsMax: "per fiber: the limit of one call's retries",
  SharedSurvey: "per fiber: the survey that the plans of one call share",
  SkippedTime: "setting: no time is skipped, except by the test kit's clock",
  Tuning: "setting: the archive's sizes, which tests reduce",
  WarnCaller: "per fiber: the response of the current admin call"
}

const OPTIONAL_SERVICES: Readonly<Record<string, string>> = {
  "FetchHttpClient.RequestInit": "a user of the admin client may provide it"
}

/** The folders and files that may fail with a plain `Error`. */
const PLAIN_ERRORS: Readonly<Record<string, string>> = {
  "packages/testkit/src/": "its promises reject with these errors, whose class and name users see"
}

const FAILS = /^(Effect|Deferred|Exit|Stream|Queue|Cause)\.(fail|failSync|mapError|try|tryPromise)$/
const HAS_FAILURE_TYPE = /^(Effect\.(Effect|fn\.Return|callback)|Deferred\.\w+|Stream\.Stream|Exit\.Exit|Layer\.Layer)$/

interface Finding {
  readonly kind: "reference" | "optional" | "string" | "plain"
  readonly name: string
}

// The casts below follow ESTree, whose node types the parser does not export.
/** Returns the expression that an argument yields as the failure. */
function failureOf(node: Node | undefined): Node | undefined {
  if (node?.type === "ArrowFunctionExpression") return node.body as Node
  if (node?.type !== "ObjectExpression") return node
  const handler = (node.properties as Array<Node>).find(({ key }) => (key as Node | undefined)?.name === "catch")
  return failureOf(handler?.value as Node | undefined)
}

function* findingsIn(path: string, text: string): Generator<Finding> {
  const textOf = (node: unknown): string => (node ? text.slice((node as Node).start, (node as Node).end) : "")
  // The walk treats all kinds of syntax nodes alike.
  for (const [node, parent] of walk(parseAst(text, { lang: "ts" }) as unknown as Node)) {
    if (node.type !== "CallExpression" && node.type !== "TSTypeReference") continue
    const name = textOf(node.callee ?? node.typeName)
    const last = (node.arguments as Array<Node> | undefined)?.at(-1)
    const here = (): string => `${path}:${text.slice(0, node.start).split("\n").length}`
    if (name === "Context.Reference" && last)
      yield { kind: "reference", name: textOf(parent?.id).split(":")[0] || here() }
    if (name === "Effect.serviceOption") yield { kind: "optional", name: textOf(last) }
    const failure = FAILS.test(name) ? textOf(failureOf(last)) : ""
    if (/^(["`]|String\b)/.test(failure)) yield { kind: "string", name: here() }
    if (/^new (Type|Range)?Error\(/.test(failure)) yield { kind: "plain", name: here() }
    const types = (node.typeArguments as Node | undefined)?.params as Array<Node> | undefined
    if (HAS_FAILURE_TYPE.test(name) && /(^|\| )(string\b|")/.test(textOf(types?.[1])))
      yield { kind: "string", name: here() }
  }
}

const found: ReadonlyArray<Finding> = listFiles("packages")
  .filter((path) => /^packages\/[^/]+\/src\/.*\.ts$/.test(path))
  .flatMap((path) => {
    const text = readFileSync(join(REPOSITORY, path), "utf8")
    return text.includes('from "effect') ? [...findingsIn(path, text)] : []
  })

const namesOf = (wanted: Finding["kind"]): ReadonlyArray<string> =>
  found.flatMap(({ kind, name }) => (kind === wanted ? [name] : [])).sort()

it("lists each service with a default, and the reason for it", () => {
  expect(namesOf("reference")).toEqual(Object.keys(REFERENCES).sort())
})

it("lists each optional service, and the reason for it", () => {
  expect(namesOf("optional")).toEqual(Object.keys(OPTIONAL_SERVICES).sort())
})

it("has no effect that fails with a string", () => {
  expect(namesOf("string")).toEqual([])
})

it("has no effect that fails with a plain Error, unless users see it", () => {
  expect(namesOf("plain").filter((place) => !Object.keys(PLAIN_ERRORS).some((path) => place.startsWith(path)))).toEqual(
    []
  )
})

it.each([
  ['const A = Context.Reference("a", { defaultValue })', ["reference"]],
  ["Effect.serviceOption(A)", ["optional"]],
  ['Effect.fail("late")', ["string"]],
  ["Deferred.fail(reply, `late`)", ["string"]],
  ['Effect.mapError(call, () => "late")', ["string"]],
  ["Effect.try({ try: read, catch: String })", ["string"]],
  ["let call: Effect.Effect<void, Late | string>", ["string"]],
  ["Deferred.make<void, string>()", ["string"]],
  ['Effect.fail(new Error("late"))', ["plain"]],
  ['const call: Effect.Effect<string, Late> = Effect.fail(new Late("late"))', []]
])("judges %s", (text, kinds) => {
  expect([...findingsIn("planted.ts", text)].map(({ kind }) => kind)).toEqual(kinds)
})
