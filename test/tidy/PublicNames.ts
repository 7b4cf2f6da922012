/** Collects the names that users' programs and other nodes depend on. `released.json` holds the result for the last release. */
import { readFileSync } from "node:fs"
import { dirname, join, resolve } from "node:path"
import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { PeerRpcs } from "@chronik-effect/core/peer/PeerRpcs.ts"
import type { Schema, SchemaAST } from "effect"
import { CALLS } from "../../packages/cli/src/admin/promises.ts"
import type { Command } from "../../packages/cli/src/args/Command.ts"
import { ROOT } from "../../packages/cli/src/Commands.ts"
import { listFiles } from "./Source.ts"

type Group = readonly [group: string, names: ReadonlyArray<string>]

const read = (path: string): string => readFileSync(resolve(import.meta.dirname, "../..", path), "utf8")
const matches = (text: string, pattern: RegExp): ReadonlyArray<string> =>
  Array.from(text.matchAll(pattern), ([, name]) => name!)

const commandNames = ({ name, flags, subcommands = [] }: Command, parent: string): ReadonlyArray<Group> => [
  [`${parent} ${name}`, flags.flatMap(({ name, alias }) => (alias === undefined ? [name] : [name, alias]))],
  ...subcommands.flatMap((sub) => commandNames(sub, `${parent} ${name}`))
]

/** Returns the field names and string literals in a schema. */
function schemaNames(ast: SchemaAST.AST): ReadonlyArray<string> {
  switch (ast._tag) {
    case "Literal":
      return typeof ast.literal === "string" ? [`=${ast.literal}`] : []
    case "Objects":
      return ast.propertySignatures.flatMap(({ name, type }) => [String(name), ...schemaNames(type)])
    case "Arrays":
      return [...ast.elements, ...ast.rest].flatMap(schemaNames)
    case "Union":
      return ast.types.flatMap(schemaNames)
    case "Declaration":
      return ast.typeParameters.flatMap(schemaNames)
    default:
      return []
  }
}

const rpcNames = (kind: string, rpcs: typeof AdminRpcs | typeof PeerRpcs): ReadonlyArray<Group> =>
  [...rpcs.requests.values()].map((rpc) => {
    const { success } = rpc.successSchema as { readonly success?: Schema.Top }
    const schemas = [rpc.payloadSchema, success ?? rpc.successSchema, rpc.errorSchema]
    return [`${kind} ${rpc._tag}`, schemas.flatMap(({ ast }) => schemaNames(ast))]
  })

const MEMBER = /^(?: +readonly | {2})(\w+)\??[:(<]/gm

/** Returns the members of an interface that a file declares, imports or exports again, with those that it inherits. */
function membersOf(path: string, name: string): ReadonlyArray<string> {
  const text = read(path)
  const declared = new RegExp(`^(?:export )?interface ${name}\\b([^{]*)\\{(?:\\}|(\\n[\\s\\S]*?)^\\})`, "m").exec(text)
  if (declared !== null) {
    const inherited = matches(declared[1]!, /(?:extends|,)\s+(?:Omit<)?(\w+)/g).flatMap((base) => membersOf(path, base))
    return [...matches(declared[2] ?? "", MEMBER), ...inherited]
  }
  const listed = new RegExp(
    `^(?:import|export) [^"]*?(?:(\\w+) as )?\\b${name}\\b(?! as)[^"=]*\\} from "(\\.[^"]+)"`,
    "m"
  ).exec(text)
  return listed === null ? [] : membersOf(join(dirname(path), listed[2]!), listed[1] ?? name)
}

/** Returns the exports of a file, also those that it exports again, and the members of the interfaces among them. */
function exportedNames(path: string): ReadonlyArray<string> {
  const text = read(path)
  const declared = matches(text, /^export (?:async )?(?:class|const|function|interface|type) (\w+)/gm)
  const listed = matches(text, /^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => matches(list, /(\w+)\s*(?:,|$)/g))
  const files = matches(text, /^export (?:type )?\* from "(\.[^"]+)"/gm)
  return [
    ...[...declared, ...listed].flatMap((name) => [name, ...membersOf(path, name)]),
    ...files.flatMap((file) => exportedNames(join(dirname(path), file)))
  ]
}

const moduleNames = (module: string): Group => [`module ${module}`, exportedNames(`packages/cli/src/${module}.ts`)]

/** Returns the names of the admin API: its own, and those derived from the RPC group. */
function adminApiNames(): Group {
  const [group, own] = moduleNames("admin/AdminApi")
  return [group, [...own, ...Object.keys(CALLS), ...rpcNames("", AdminRpcs).flatMap(([, names]) => names)]]
}

/** Returns the names by group, sorted and separated by spaces. */
export function publicNames(): Record<string, string> {
  const source = listFiles("packages/server/src", "packages/cli/src").map(read).join("\n")
  const groups: ReadonlyArray<Group> = [
    ...commandNames(ROOT, "command"),
    ...rpcNames("admin call", AdminRpcs),
    ...rpcNames("peer call", PeerRpcs),
    ...["index", "testing", "testing/effect", "testing/jest", "testing/vitest", "admin/index", "admin/promises"].map(
      moduleNames
    ),
    adminApiNames(),
    ["metrics", matches(source, /"((?:chronik|process)_[a-z_]+)"/g)],
    ["variables", matches(source, /[".]((?:CHRONIK|OTEL)_[A-Z_]*[A-Z])\b/g)],
    ["broker configs", [...BROKER_CONFIGS.keys()]],
    ["topic configs", [...TOPIC_CONFIGS.keys()]]
  ]
  const joined = (names: ReadonlyArray<string>): string =>
    [...new Set(names.map((name) => name.replaceAll(" ", "_")))].sort().join(" ")
  return Object.fromEntries(groups.map(([group, names]) => [group, joined(names)]))
}
