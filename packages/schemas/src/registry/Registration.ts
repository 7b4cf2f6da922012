/** Looks up, checks and registers a schema under a subject. */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { incompatibilities } from "./Compatibility.ts"
import { equivalent } from "./Identity.ts"
import { findVersion, versionFields, versionsOf } from "./Queries.ts"
import type { Content, JsonObject, Reference, Version } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"
import { bytesOf, type RegistryState } from "./RegistryState.ts"
import { canonicalText, checkSize, type SchemaRequest } from "./SchemaRequest.ts"
import { checkWritable, levelOf, modeOf } from "./Settings.ts"
import { referenced, sourceOf, textOf } from "./Sources.ts"
import { checkSubject, contextOf, localName } from "./Subject.ts"
import { type Outcome, outcome, type Task } from "./Task.ts"

/** The estimated size of all versions, above which the registry accepts no more. */
export const REGISTRY_BYTES_MAX = 256 * 1024 * 1024
const INT32_MAX = 2 ** 31 - 1

/** A schema that a request proposes for a subject. */
export interface Proposal {
  readonly subject: string
  readonly request: SchemaRequest
  readonly normalize: boolean
}

/** A proposal in the form in which it would be stored. */
interface Candidate extends Proposal {
  readonly content: Content
  readonly source: SchemaSource
}

const referencesKey = (references: ReadonlyArray<Reference>): string =>
  references
    .map(({ name, subject, version }) => JSON.stringify([name, subject, version]))
    .sort()
    .join()

const nonEmpty = (value: JsonObject | undefined): JsonObject | undefined =>
  Object.keys(value ?? {}).length === 0 ? undefined : value

function* candidateOf(state: RegistryState, { subject, request, ...proposal }: Proposal): Task<Candidate> {
  const normalize = proposal.normalize || state.setting("configs", subject, "normalize") === true
  const latest = state.versions(subject).at(-1)
  const given = request.schema === undefined ? latest : { ...request, schema: request.schema }
  if (given === undefined) fail(Code.INVALID_SCHEMA, 'The request has no "schema", and the subject has no version.')
  const references = given.references.map((one) => ({ ...one, version: referenced(state, subject, one).version }))
  if (normalize) references.sort((a, b) => (a.name < b.name ? -1 : 1))
  const inherited = modeOf(state, subject) === "IMPORT" ? undefined : latest
  const content = {
    schemaType: given.schemaType,
    schema: given.schema,
    references,
    metadata: nonEmpty(request.metadata ?? inherited?.metadata),
    ruleSet: nonEmpty(request.ruleSet ?? inherited?.ruleSet)
  }
  const source = sourceOf(state, subject, content)
  const schema = yield* textOf({ kind: "print", type: content.schemaType, source, normalize })
  return { subject, request, normalize, content: { ...content, schema }, source }
}

/** Returns the newest of `versions` that is the candidate. Metadata and rules count only if the request has them. */
function* matching(
  state: RegistryState,
  candidate: Candidate,
  versions: ReadonlyArray<Version>
): Task<Version | undefined> {
  const { content, request } = candidate
  const references = referencesKey(content.references)
  const similar = versions.toReversed().filter(
    (version) =>
      version.schemaType === content.schemaType &&
      // A generated class has its references inlined.
      (references === "" || referencesKey(version.references) === references) &&
      (["metadata", "ruleSet"] as const).every(
        (name) => request[name] === undefined || JSON.stringify(request[name]) === canonicalText(version[name] ?? {})
      )
  )
  const same = similar.find((one) => isSame(one, content))
  return same ?? (yield* equivalent(state, candidate, similar))
}

export function* lookUp(state: RegistryState, proposal: Proposal, withDeleted: boolean): Task<Version> {
  const versions = versionsOf(state, proposal.subject, withDeleted)
  const found = yield* matching(state, yield* candidateOf(state, proposal), versions)
  // Clients compare this message with Confluent's.
  return found ?? fail(Code.SCHEMA_NOT_FOUND, "Schema not found")
}

/** Checks a schema against one version, or else against those that its compatibility level names. */
export function* check(state: RegistryState, proposal: Proposal, version?: string): Task<ReadonlyArray<string>> {
  const { subject } = proposal
  const live = state.versions(subject)
  const all = version === undefined || (live.length === 0 && /^(latest|-1)$/.test(version))
  const earlier = all ? live : [findVersion(state, subject, version, false)]
  return yield* incompatibilities(state, subject, yield* candidateOf(state, proposal), earlier)
}

function* registered(state: RegistryState, candidate: Candidate): Task<Version | undefined> {
  const { id, version } = candidate.request
  const asked = (one: Version) => (id ?? one.id) === one.id && (version ?? one.version) === one.version
  return yield* matching(state, candidate, state.versions(candidate.subject).filter(asked))
}

/** Returns the response to a registration that changes nothing, or else undefined. Any node can compute it. */
export function* repeatedRegistration(state: RegistryState, proposal: Proposal): Task<Outcome | undefined> {
  if (state.versions(proposal.subject).length === 0) return undefined
  const known = yield* registered(state, yield* candidateOf(state, proposal))
  return known && outcome(versionFields(state, known))
}

export function* register(state: RegistryState, proposal: Proposal): Task<Outcome> {
  const { subject } = proposal
  checkSubject(subject)
  if (localName(subject) === "") fail(Code.INVALID_SUBJECT, "The subject's name is empty.")
  const candidate = yield* candidateOf(state, proposal)
  const known = yield* registered(state, candidate)
  if (known !== undefined) return outcome(versionFields(state, known))
  const { content } = candidate
  checkWritable(state, subject)
  checkSize(content.schema)
  if (state.bytes + bytesOf(content) > REGISTRY_BYTES_MAX) {
    fail(Code.NOT_PERMITTED, `The registry is full (${REGISTRY_BYTES_MAX} bytes). Delete unused schemas permanently.`)
  }
  const numbers = modeOf(state, subject) === "IMPORT" ? imported(state, candidate) : yield* assigned(state, candidate)
  if (Math.max(numbers.id, numbers.version) > INT32_MAX) {
    fail(Code.NOT_PERMITTED, `An import has used the last id or version, ${INT32_MAX}. Use another context.`)
  }
  const value = { ...content, subject, ...numbers, guid: undefined, deleted: false }
  const body = versionFields(state, value)
  return outcome(body, [{ type: "SCHEMA", subject, version: value.version, value }])
}

const nextVersion = (state: RegistryState, subject: string): number =>
  (state.versions(subject, true).at(-1)?.version ?? 0) + 1

const isSame = (a: Content, b: Content): boolean =>
  a.schemaType === b.schemaType && a.schema === b.schema && referencesKey(a.references) === referencesKey(b.references)

function* assigned(state: RegistryState, candidate: Candidate): Task<Pick<Version, "id" | "version">> {
  const { subject, request, content } = candidate
  const context = contextOf(subject)
  const version = nextVersion(state, subject)
  if (request.id !== undefined) {
    fail(Code.NOT_PERMITTED, `Subject "${subject}" is not in import mode. Omit "id", or set the mode to IMPORT.`)
  }
  if ((request.version ?? version) !== version) {
    fail(Code.INVALID_SCHEMA, `The next version of "${subject}" is ${version}, not ${request.version}.`)
  }
  for (const reference of content.references) {
    if (!referenced(state, subject, reference).deleted) continue
    fail(Code.INVALID_SCHEMA, `The reference "${reference.name}" names a deleted version. Reference another version.`)
  }
  const problems = yield* incompatibilities(state, subject, candidate, state.versions(subject))
  if (problems.length > 0) {
    fail(
      Code.INCOMPATIBLE,
      `The schema is incompatible with an earlier schema of subject "${subject}" at the compatibility level ` +
        `${levelOf(state, subject)}:\n${problems.join("\n")}`
    )
  }
  const elsewhere = state
    .withGuid(state.hashOf(content))
    .find((one) => contextOf(one.subject) === context && isSame(one, content))
  const id = elsewhere?.id ?? (state.highestIds.get(context) ?? 0) + 1
  const isTaken = elsewhere === undefined && state.withId(id).some((one) => contextOf(one.subject) === context)
  assert(!isTaken || id > INT32_MAX, "a new schema must get an id that no other schema has")
  return { id, version }
}

function imported(state: RegistryState, { subject, request, content }: Candidate): Pick<Version, "id" | "version"> {
  const { id, version = nextVersion(state, subject) } = request
  if (id === undefined) {
    fail(Code.NOT_PERMITTED, `Subject "${subject}" is in import mode. Give an "id", or set the mode to READWRITE.`)
  }
  const hash = state.hashOf(content)
  const differs = (one: Version) => !isSame(one, content) || state.hashOf(one) !== hash
  if (state.withId(id).some((one) => contextOf(one.subject) === contextOf(subject) && differs(one))) {
    fail(Code.NOT_PERMITTED, `The id ${id} belongs to another schema. Import into an empty context or registry.`)
  }
  const taken = state.version(subject, version)
  if (taken !== undefined && taken.id !== id) {
    fail(Code.ID_DIFFERS, `Version ${version} of "${subject}" already exists with the id ${taken.id}, not ${id}.`)
  }
  return { id, version }
}
