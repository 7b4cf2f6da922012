/** `schema list | get | register | check | delete | compatibility`, for any registry with Confluent's REST API. */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import type { RegistryClient, SchemaBody } from "@chronik-effect/client/registry/RegistryClient.ts"
import { COMPATIBILITY_LEVELS, SCHEMA_TYPE_NAMES } from "@chronik-effect/core/admin/SchemaNames.ts"
import { linesOf } from "@chronik-effect/core/base/Escapes.ts"
import type { Kind } from "@chronik-effect/plans/engine/Plan.ts"
import { SCHEMA_KINDS } from "@chronik-effect/plans/kinds/SchemaKinds.ts"
import { fileText } from "@chronik-effect/platform/input/FileText.ts"
import { readStandardInput, readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { readChoice, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, type Text } from "@chronik-effect/platform/terminal/Output.ts"
import { inferType } from "@chronik-effect/schemas/records/InferType.ts"
import { registrationProblem } from "@chronik-effect/schemas/registry/Settings.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { runChange } from "../../connect/Confirm.ts"
import { withRegistry } from "../../connect/WithRegistry.ts"
import { readVersion } from "../../records/ProduceEncoding.ts"
import { printDryRun } from "../../render/dryRun.ts"

const GUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i
/** The `error_code` of an incompatible schema, in older and newer registries. */
const INCOMPATIBLE: ReadonlySet<number | undefined> = new Set([409, 40901])

const textOf = (parsed: Parsed, name: string): string | undefined => parsed.flags.get(name)?.[0]
const versionOf = (parsed: Parsed): number | undefined => readVersion(textOf(parsed, "version"), "--version")

function report(parsed: Parsed, json: unknown, text: Text): number {
  print(isSet(parsed, "json") ? JSON.stringify(json) : text)
  return 0
}

export async function list(parsed: Parsed): Promise<number> {
  const search = parsed.arguments[0]?.toLowerCase() ?? ""
  const all = await withRegistry(parsed, (client) => client.subjects())
  const subjects = all.filter((name) => name.toLowerCase().includes(search)).sort()
  const none =
    search === "" ? "There are no subjects that you may see." : `No subject that you may see contains "${search}".`
  return report(parsed, subjects, subjects.length === 0 ? none : subjects)
}

/** Prints the description to stderr, so that stdout can be saved as a schema file. */
function reportSchema(parsed: Parsed, found: SchemaBody, description: string): number {
  const references = found.references.map(({ name, subject, version }) => `Reference ${name}=${subject}:${version}`)
  if (!isSet(parsed, "json")) stderr.print([description, ...references])
  return report(parsed, found, linesOf(found.schema.trimEnd()))
}

export async function get(parsed: Parsed): Promise<number> {
  const [subject, id] = [parsed.arguments[0], textOf(parsed, "id")]
  if (id === undefined) {
    if (subject === undefined) throw usage("Name a subject, or pass --id.")
    const asked = versionOf(parsed)
    const found = await withRegistry(parsed, (client) =>
      Effect.zipWith(client.version(subject, asked), client.versions(subject), (one, versions) => ({
        ...one,
        versions
      }))
    )
    const version = `version ${found.version} (of ${found.versions.join(", ")})`
    return reportSchema(parsed, found, `Subject ${subject}  ${version}  id ${found.id}  ${found.type}`)
  }
  if (subject !== undefined || parsed.flags.has("version")) {
    throw usage("--id cannot be combined with a subject or --version.")
  }
  const handle = GUID.test(id) ? id : readInt(id, "--id", 0, 2 ** 31 - 1, "a schema id")
  const found = await withRegistry(parsed, (client) => client.schema(handle))
  return reportSchema(parsed, found, `Schema ${id}  ${found.type}`)
}

function referenceOf(text: string) {
  const [, name, subject, version] = /^([^=]+)=(.+?)(?::(\d+|latest))?$/.exec(text) ?? []
  if (name === undefined || subject === undefined) {
    throw usage(`--reference must be NAME=SUBJECT[:VERSION], such as money.proto=money:1, but is "${text}".`)
  }
  return { name, subject, version: readVersion(version, "The version of a --reference") }
}

/** Reads the schema of `register` and `check`. `bodyOf` looks up the references that name no version. */
async function proposalOf(parsed: Parsed) {
  const file = parsed.arguments[1]!
  const references = (parsed.flags.get("reference") ?? []).map(referenceOf)
  const stated = textOf(parsed, "type")
  const statedType = stated === undefined ? undefined : readChoice(stated, "--type", SCHEMA_TYPE_NAMES)
  const text = file === "-" ? fileText(await readStandardInput(), "on standard input") : readText(file, "schema file")
  // Only a line feed ends a Protobuf comment, which would swallow a file whose lines end with CR alone.
  const schema = text.includes("\n") ? text : text.replaceAll("\r", "\n")
  const type = Result.getOrThrowWith(
    inferType(schema, { fileName: file, stated: statedType, option: "--type" }),
    (why) => usage(`${file === "-" ? "Standard input" : `The file ${file}`} ${why}`)
  )
  const bodyOf = (client: RegistryClient): Effect.Effect<SchemaBody, RegistryError> =>
    Effect.map(
      Effect.forEach(references, ({ name, subject, version }) =>
        Effect.map(client.version(subject, version), (found) => ({ name, subject, version: found.version }))
      ),
      (resolved) => ({ type, schema, references: resolved })
    )
  return { type, bodyOf }
}

const incompatibility = (subject: string, messages: ReadonlyArray<string>): ReadonlyArray<string> => [
  `The schema is incompatible with subject ${subject}.`,
  ...messages.map((message) => `  - ${message}`)
]

const previewRegistration = Effect.fnUntraced(function* (parsed: Parsed, client: RegistryClient, body: SchemaBody) {
  const subject = parsed.arguments[0]!
  if (yield* client.lookUp(subject, body, isSet(parsed, "normalize"))) return printDryRun(parsed, [])
  // Some registries have no modes, or show them only to administrators.
  const mode = yield* Effect.result(client.mode(subject))
  const problem = Result.isSuccess(mode) ? registrationProblem(mode.success, subject) : undefined
  if (problem !== undefined) return yield* Effect.fail(new CliFailure(problem))
  const { compatible, messages } = yield* client.check(subject, body)
  if (!compatible) return yield* Effect.fail(new CliFailure(incompatibility(subject, messages)))
  const unknowns = Result.isFailure(mode)
    ? [`It is unknown whether ${subject} is read-only. ${mode.failure.message}`]
    : []
  printDryRun(parsed, [`The schema will be registered as the next version of ${subject}. Its type is ${body.type}.`], {
    unknowns
  })
})

export async function register(parsed: Parsed): Promise<number> {
  const subject = parsed.arguments[0]!
  const { type, bodyOf } = await proposalOf(parsed)
  if (isSet(parsed, "dry-run")) {
    await withRegistry(parsed, (client) =>
      Effect.flatMap(bodyOf(client), (body) => previewRegistration(parsed, client, body))
    )
    return 0
  }
  const { id, version } = await withRegistry(parsed, (client) =>
    Effect.flatMap(bodyOf(client), (body) =>
      Effect.catchIf(
        client.register(subject, body, isSet(parsed, "normalize")),
        ({ code }) => INCOMPATIBLE.has(code),
        // A check returns the reasons as a list, and some registries leave them out of the error.
        (error) =>
          Effect.flatMap(client.check(subject, body), ({ messages }) =>
            Effect.fail(messages.length === 0 ? error : new CliFailure(incompatibility(subject, messages)))
          )
      )
    )
  )
  return report(
    parsed,
    { subject, version, id, type },
    `The schema is version ${version} of ${subject}, with id ${id}. Its type is ${type}.`
  )
}

export async function check(parsed: Parsed): Promise<number> {
  const subject = parsed.arguments[0]!
  const version = versionOf(parsed)
  const { bodyOf } = await proposalOf(parsed)
  const verdict = await withRegistry(parsed, (client) =>
    Effect.flatMap(bodyOf(client), (body) => client.check(subject, body, version))
  )
  const fits = `The schema is compatible with subject ${subject}.`
  report(parsed, verdict, verdict.compatible ? fits : incompatibility(subject, verdict.messages))
  return verdict.compatible ? 0 : EXIT_FAILED
}

const changeRegistry = <C, Seen, Result>(
  parsed: Parsed,
  kind: Kind<C, Seen, Result, RegistryClient, RegistryError>,
  change: NoInfer<C>
): Promise<{ readonly result: Result } | undefined> =>
  withRegistry(parsed, (client) =>
    Effect.mapError(runChange(parsed, kind, client, change), (error) =>
      error instanceof ClientError ? new CliFailure(error.message) : error
    )
  )

export async function remove(parsed: Parsed): Promise<number> {
  const subject = parsed.arguments[0]!
  // "latest" is not accepted, because a repeated command would delete another version each time.
  const text = textOf(parsed, "version")
  const version = text === undefined ? undefined : readInt(text, "--version", 1, 2 ** 31 - 1, "a version")
  const permanent = isSet(parsed, "permanent")
  if (permanent && !isSet(parsed, "execute") && !isSet(parsed, "dry-run")) {
    throw new CliFailure(
      `Records that use ${version === undefined ? "any version" : `version ${version}`} of ${subject} may become ` +
        "unreadable after a permanent deletion. Nothing was deleted. To delete, add --execute."
    )
  }
  const done = await (version === undefined
    ? changeRegistry(parsed, SCHEMA_KINDS.deleteSubject, { call: "deleteSubject", subject, permanent })
    : changeRegistry(parsed, SCHEMA_KINDS.deleteSchemaVersion, {
        call: "deleteSchemaVersion",
        subject,
        version,
        permanent
      }))
  if (done === undefined) return 0
  const { versions } = done.result
  const deleted = `${versions.length === 1 ? "version" : "versions"} ${versions.join(", ")} of ${subject}`
  const sentence = permanent ? `Permanently deleted ${deleted}.` : `Deleted ${deleted}. Its records stay readable.`
  return report(parsed, { subject, versions, permanent }, sentence)
}

export async function compatibility(parsed: Parsed): Promise<number> {
  const subject = parsed.arguments[0]
  const text = textOf(parsed, "set")
  const level = text === undefined ? undefined : readChoice(text, "--set", COMPATIBILITY_LEVELS)
  if (level !== undefined) {
    const change = { call: "setCompatibility", subject: subject ?? null, compatibility: level } as const
    if (!(await changeRegistry(parsed, SCHEMA_KINDS.setCompatibility, change))) return 0
  }
  const found = level
    ? { compatibility: level, inherited: false }
    : await withRegistry(parsed, (client) => client.compatibility(subject))
  const whose = subject === undefined ? "The global compatibility level" : `The compatibility level of ${subject}`
  const source = found.inherited ? " (the global level)" : ""
  return report(parsed, found, `${whose} is ${level === undefined ? "" : "now "}${found.compatibility}${source}.`)
}
