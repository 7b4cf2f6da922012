/** Looks up, checks and registers a schema under a subject. */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { incompatibilities } from "./Compatibility.ts"
import { checkShape, PARTS } from "./ContractShapes.ts"
import {
  byContract,
  type Contract,
  contractOf,
  hasContractConfigs,
  hasInlineTags,
  isSameContract,
  namedVersion,
  propertyOf,
  VERSION_PROPERTY,
  withVersion
} from "./Contracts.ts"
import { hasContract } from "./Guid.ts"
import { equivalent } from "./Identity.ts"
import { findVersion, versionsOf } from "./Queries.ts"
import type { Content, JsonObject, Reference, RegistryRecord, Version } from "./Records.ts"
import { Code, fail, UnparsedSchema } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { checkSize, type SchemaRequest } from "./SchemaRequest.ts"
import { isImporting, modeOf, registrationProblem } from "./Settings.ts"
import { referenced, sourceOf } from "./Sources.ts"
import { checkSubject, contextOf, localName } from "./Subject.ts"
import type { Task } from "./Task.ts"

const INT32_MAX = 2 ** 31 - 1

/** A schema that a request proposes for a subject. */
export interface Proposal {
  readonly subject: string
  readonly request: SchemaRequest
  readonly normalize: boolean
  /** Confluent's JavaScript client sends Protobuf descriptors, but its message indexes skip their map entries. */
  readonly skipsMapEntries?: boolean
}

/** A proposal in the form in which it would be stored. */
export interface Candidate extends Proposal {
  readonly content: Content
  readonly source: SchemaSource
  readonly isLookup?: boolean
}

const referencesKey = (references: ReadonlyArray<Reference>): string =>
  references
    .map(({ name, subject, version }) => JSON.stringify([name, subject, version]))
    .sort()
    .join()

const nonEmpty = (value: JsonObject | undefined): JsonObject | undefined =>
  Object.keys(value ?? {}).length === 0 ? undefined : value

/** Returns the request's metadata and rules as its client wrote them, or else those of `latest`. */
export const asGiven = ({ metadata, ruleSet }: SchemaRequest, latest?: Contract): Contract => ({
  metadata: nonEmpty(metadata ?? latest?.metadata),
  ruleSet: nonEmpty(ruleSet ?? latest?.ruleSet)
})

export function* candidateOf(state: RegistryState, { subject, request, ...proposal }: Proposal): Task<Candidate> {
  const normalize = proposal.normalize || state.setting("configs", subject, "normalize") === true
  const latest = state.versions(subject).at(-1)
  const given = request.schema === undefined ? latest : { ...request, schema: request.schema }
  if (given === undefined) fail(Code.INVALID_SCHEMA, 'The request has no "schema", and the subject has no version.')
  const references = given.references.map((one) => ({ ...one, version: referenced(state, subject, one).version }))
  if (normalize) references.sort((a, b) => (a.name < b.name ? -1 : 1))
  const contract = isImporting(state, subject) ? asGiven(request) : contractOf(state, subject, request, latest)
  const content = { schemaType: given.schemaType, schema: given.schema, references, ...contract }
  const source = sourceOf(state, subject, content)
  const schema = yield* storedText(state, { ...proposal, subject, request, normalize, content, source })
  return { subject, request, normalize, content: { ...content, schema }, source }
}

/** An invalid schema passes only if the config allows it, or if the subject has it from another registry. */
function* storedText(state: RegistryState, given: Candidate): Task<string> {
  const { subject, content, source, normalize } = given
  const countsMapEntries = !given.skipsMapEntries
  const { text, invalid } = yield { kind: "print", type: content.schemaType, source, normalize, countsMapEntries }
  if (text !== undefined) return text
  const versions = state.versions(subject, true).filter((one) => isSame(one, { ...content, schema: one.schema }))
  const known = yield* equivalent(state, given, versions.toReversed())
  if (known !== undefined) return known.schema
  const type = content.schemaType
  const needsOnlySyntax = type === "PROTOBUF" && state.setting("configs", subject, "validateFields") === false
  if (needsOnlySyntax && (yield { kind: "fields", type, source }).invalid === undefined) return source.text
  throw new UnparsedSchema(type, invalid)
}

/** Returns the one of `versions` that is the candidate. Among equally close ones, the newest wins. */
function* matching(
  state: RegistryState,
  candidate: Candidate,
  versions: ReadonlyArray<Version>
): Task<Version | undefined> {
  const { content, request } = candidate
  const references = referencesKey(content.references)
  const similar = byContract(versions.toReversed(), request, content).filter(
    (version) =>
      version.schemaType === content.schemaType &&
      // A generated class has its references inlined.
      (references === "" || referencesKey(version.references) === references)
  )
  // Another registry may have given two ids to texts that print alike here.
  const asSent = candidate.normalize ? content : { ...content, schema: candidate.source.text }
  const same = similar.find((one) => isSame(one, asSent)) ?? similar.find((one) => isSame(one, content))
  return same ?? (yield* equivalent(state, candidate, similar))
}

export function* lookUp(state: RegistryState, proposal: Proposal, withDeleted: boolean): Task<Version> {
  const versions = versionsOf(state, proposal.subject, withDeleted)
  const found = yield* matching(state, { ...(yield* candidateOf(state, proposal)), isLookup: true }, versions)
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
  const { subject, request, content } = candidate
  const id = request.id || undefined
  let versions = state
    .versions(subject)
    .filter((one) => (id ?? one.id) === one.id && (request.version ?? one.version) === one.version)
  // A version from before these configs must not let a producer skip their rules.
  if (!isImporting(state, subject) && hasContractConfigs(state, subject))
    versions = versions.filter((one) => isSameContract(one, content))
  return yield* matching(state, candidate, versions)
}

/** Returns the version if its registration would change nothing. Any node can compute it. */
export function* repeatedRegistration(state: RegistryState, proposal: Proposal): Task<Version | undefined> {
  if (state.versions(proposal.subject).length === 0) return undefined
  return yield* registered(state, yield* candidateOf(state, proposal))
}

export interface Registered {
  readonly version: Version
  readonly records: ReadonlyArray<RegistryRecord>
}

export function* register(state: RegistryState, proposal: Proposal): Task<Registered> {
  const { subject } = proposal
  checkName(subject)
  const candidate = yield* candidateOf(state, proposal)
  const known = yield* registered(state, candidate)
  if (known !== undefined) return { version: known, records: [] }
  for (const part of PARTS) checkShape(part, proposal.request[part])
  const problem = registrationProblem(modeOf(state, subject), subject)
  if (problem !== undefined) fail(Code.NOT_PERMITTED, problem)
  checkSize(candidate.content.schema)
  const value = { ...(yield* assigned(state, candidate)), subject, deleted: false }
  checkNumbers(value)
  return { version: value, records: [{ type: "SCHEMA", subject, version: value.version, value }] }
}

export const checkName = (subject: string): void => {
  checkSubject(subject)
  if (localName(subject) === "") fail(Code.INVALID_SUBJECT, "The subject's name is empty.")
}

export const checkNumbers = (added: Version): void => {
  if (Math.max(added.id, added.version) > INT32_MAX) {
    fail(Code.NOT_PERMITTED, `An import has used the last id or version, ${INT32_MAX}. Use another context.`)
  }
}

export const nextVersion = (state: RegistryState, subject: string): number =>
  (state.versions(subject, true).at(-1)?.version ?? 0) + 1

export const isSame = (a: Content, b: Content): boolean =>
  a.schemaType === b.schemaType && a.schema === b.schema && referencesKey(a.references) === referencesKey(b.references)

type Numbered = Content & Pick<Version, "id" | "version" | "guid">

function* assigned(state: RegistryState, candidate: Candidate): Task<Numbered> {
  const { subject, request, content } = candidate
  const version = nextVersion(state, subject)
  if (request.id) {
    fail(Code.NOT_PERMITTED, `Subject "${subject}" is not in import mode. Omit "id", or set the mode to IMPORT.`)
  }
  if ((request.version ?? version) !== version) {
    fail(
      Code.INVALID_SCHEMA,
      `Version is not one more than previous version. The next version of "${subject}" is ${version}, not ${request.version}.`
    )
  }
  for (const reference of content.references) {
    if (!referenced(state, subject, reference).deleted) continue
    fail(Code.INVALID_SCHEMA, `The reference "${reference.name}" names a deleted version. Reference another version.`)
  }
  const earlier = state.versions(subject)
  if (request.propagatesTags && earlier.slice(-1).some(hasInlineTags)) {
    fail(Code.INVALID_SCHEMA, '"propagateSchemaTags" is not supported. Omit it, and copy the tags into the schema.')
  }
  const problems = yield* incompatibilities(state, subject, candidate, earlier)
  if (problems.length > 0) {
    fail(
      Code.INCOMPATIBLE,
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", details:\n${problems.join("\n")}`
    )
  }
  if (propertyOf(content, VERSION_PROPERTY) !== undefined && namedVersion(request) === undefined) {
    return withId(state, subject, version, { ...content, metadata: withVersion(content.metadata, version) })
  }
  // A stored contract, such as an imported one, may be as its client wrote it.
  const given = { ...content, ...asGiven(request, earlier.at(-1)) }
  const spellings = hasContract(given) && isSameContract(given, content) ? [given, content] : [content]
  // A moved schema has the text that its old registry printed, which is also what that registry's clients send.
  const { text } = candidate.source
  const asSent =
    candidate.normalize || text === content.schema ? [] : spellings.map((one) => ({ ...one, schema: text }))
  return withId(state, subject, version, content, [...spellings, ...asSent])
}

/** Takes the id that the context has for one of a schema's spellings, or else gives `fresh` a new one. */
const withId = (
  state: RegistryState,
  subject: string,
  version: number,
  fresh: Content,
  spellings: ReadonlyArray<Content> = [fresh]
): Numbered => {
  const context = contextOf(subject)
  for (const content of spellings) {
    const elsewhere = state
      .withGuid(state.hashOf(content))
      .find((one) => contextOf(one.subject) === context && isSame(one, content))
    if (elsewhere !== undefined) return { ...content, id: elsewhere.id, version, guid: elsewhere.guid }
  }
  const id = (state.highestIds.get(context) ?? 0) + 1
  const isTaken = state.withId(id).some((one) => contextOf(one.subject) === context)
  assert(!isTaken || id > INT32_MAX, "a new schema must get an id that no other schema has")
  return { ...fresh, id, version, guid: undefined }
}
