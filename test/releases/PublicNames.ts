/** Collects the names that users' programs and other nodes depend on, from this checkout or from that of a release. */
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import type { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Schema, SchemaAST } from "effect"
import type { Command } from "../../packages/cli/src/args/Command.ts"
import { exportsOf } from "./Exports.ts"

export type Group = readonly [group: string, names: ReadonlyArray<string>]

const matches = (text: string, pattern: RegExp): ReadonlyArray<string> =>
  Array.from(text.matchAll(pattern), ([, name]) => name!)

function commandNames({ name, synonym, flags, subcommands = [] }: Command, parent: string): ReadonlyArray<Group> {
  const names = flags.flatMap((flag) => [
    `--${flag.name}`,
    flag.synonym && `--${flag.synonym}`,
    flag.alias && `-${flag.alias}`
  ])
  return [
    [`${parent} ${name}`, [...names, synonym].filter((one) => one !== undefined)],
    ...subcommands.flatMap((sub) => commandNames(sub, `${parent} ${name}`))
  ]
}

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

const rpcNames = (kind: string, rpcs: typeof AdminRpcs): ReadonlyArray<Group> =>
  [...rpcs.requests.values()].flatMap((rpc): ReadonlyArray<Group> => {
    const { success } = rpc.successSchema as { readonly success?: Schema.Top }
    const schemas = [rpc.payloadSchema, success ?? rpc.successSchema, rpc.errorSchema]
    const names = schemas.flatMap(({ ast }) => schemaNames(ast))
    // Most calls can return any of Kafka's errors, which would make up half of the list.
    const isError = (name: string): boolean => name !== "=NONE" && Object.hasOwn(ErrorCode, name.slice(1))
    return [
      [`${kind} ${rpc._tag}`, names.filter((name) => !isError(name))],
      [`${kind} errors`, names.filter(isError)]
    ]
  })

export async function publicNames(checkout: string): Promise<ReadonlyArray<Group>> {
  const files = globSync("packages/*/src/**/*.ts", { cwd: checkout }).map((file) => file.replaceAll("\\", "/"))
  const texts = files.map((file) => ({ file, text: readFileSync(join(checkout, file), "utf8") }))
  const sourceOf = (folders: RegExp): string =>
    texts.flatMap(({ file, text }) => (folders.test(file) ? text : [])).join("\n")

  /** Finds a table by its name, because files move between releases. The previous release may not have it. */
  async function from<A>(name: string, groupsOf: (table: A) => ReadonlyArray<Group>): Promise<ReadonlyArray<Group>> {
    const declaration = new RegExp(`export (?:const|class) ${name}\\b`)
    const found = texts.find(({ text }) => declaration.test(text))
    return found === undefined ? [] : groupsOf((await import(pathToFileURL(join(checkout, found.file)).href))[name])
  }
  const calls = (kind: string, name: string) => from(name, (rpcs: typeof AdminRpcs) => rpcNames(`${kind} call`, rpcs))
  const configs = (kind: string, name: string) =>
    from(name, (table: ReadonlyMap<string, unknown>) => [[`${kind} configs`, [...table.keys()]]])

  return [
    ...(await from("ROOT", (root: Command) => commandNames(root, "command"))),
    ...(await calls("admin", "AdminRpcs")),
    ...(await calls("testing", "TestingRpcs")),
    ...(await calls("peer", "PeerRpcs")),
    ...(await configs("broker", "BROKER_CONFIGS")),
    ...(await configs("topic", "TOPIC_CONFIGS")),
    ...(await configs("group", "GROUP_CONFIGS")),
    ...(await configs("client metrics", "CLIENT_METRICS_CONFIGS")),
    ...exportsOf(checkout).map(
      ({ entry, kind, name, members }): Group => [`chronik-effect${entry} ${kind} ${name}`, members]
    ),
    ["metrics", matches(sourceOf(/^packages\/server\//), /"((?:chronik|process)_[a-z\d_]+)"/g)],
    ["variables", matches(sourceOf(/^packages\/(?!core|schemas|console)/), /[".]((?:CHRONIK|OTEL)_[A-Z_]*[A-Z])\b/g)]
  ]
}
