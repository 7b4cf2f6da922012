/**
 * Registers a version that another registry has numbered. Its text is stored as given, because records may name the
 * schema by a hash of that text. It is not validated or linked: old registries hold schemas that today's rules reject,
 * and references to versions that no longer exist.
 */
import { checkShape, PARTS } from "./ContractShapes.ts"
import { isSameContract } from "./Contracts.ts"
import { equivalent } from "./Identity.ts"
import { copyOf } from "./LazyVersion.ts"
import type { Content, RegistryRecord, Version } from "./Records.ts"
import {
  asGiven,
  candidateOf,
  checkName,
  checkNumbers,
  isSame,
  nextVersion,
  type Proposal,
  type Registered,
  repeatedRegistration
} from "./Registration.ts"
import { Code, fail } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { checkSize } from "./SchemaRequest.ts"
import { referenced, sourceOf } from "./Sources.ts"
import { contextOf } from "./Subject.ts"
import type { Task } from "./Task.ts"

const isJson = (text: string): boolean => {
  try {
    return JSON.parse(text) !== null
  } catch (error) {
    if (error instanceof SyntaxError) return false
    throw error
  }
}

function* contentOf(state: RegistryState, proposal: Proposal): Task<Content> {
  const { subject, request } = proposal
  const { schemaType, schema = "" } = request
  // No registry returns anything else, such as a base64 descriptor. Printing converts or rejects it.
  const isStoredForm = schemaType === "PROTOBUF" ? /[;{]/.test(schema) : isJson(schema)
  if (!isStoredForm || proposal.normalize) return (yield* candidateOf(state, proposal)).content
  const references = request.references.map((one) =>
    one.version > 0 ? one : { ...one, version: referenced(state, subject, one).version }
  )
  return { schemaType, schema, references, ...asGiven(request) }
}

function* isSpellingOf(state: RegistryState, subject: string, content: Content, stored: Version): Task<boolean> {
  if (!isSame(stored, { ...content, schema: stored.schema })) return false
  if (stored.schema === content.schema) return true
  const normalize = state.setting("configs", subject, "normalize") === true
  const source = sourceOf(state, subject, content)
  return (yield* equivalent(state, { subject, content, source, normalize }, [stored])) !== undefined
}

/** Returns the GUID to store. The hash of the content needs no storing. */
const guidFor = (state: RegistryState, version: Version, guid: string | undefined): string | undefined => {
  if (guid === undefined || guid === state.guidOf(version)) return version.guid
  const isOther = (one: Version): boolean => one.schema !== version.schema
  if (!state.withGuid(guid).some(isOther)) return guid
  return fail(Code.NOT_PERMITTED, `The GUID ${guid} belongs to another schema. Import into an empty registry.`)
}

export function* importVersion(state: RegistryState, proposal: Proposal, id: number): Task<Registered> {
  const { subject, request } = proposal
  checkName(subject)
  // Some serializers send the id 0 with every schema.
  const isUnset = id === 0 && (request.version === undefined || Boolean(state.version(subject, request.version)?.id))
  const repeated = isUnset ? yield* repeatedRegistration(state, proposal) : undefined
  if (repeated !== undefined) return { version: repeated, records: [] }
  const context = contextOf(subject)
  const content = yield* contentOf(state, proposal)
  const holders = state.withId(id).filter((one) => contextOf(one.subject) === context)
  const own = holders.findLast((one) => one.subject === subject && (request.deleted || !one.deleted))
  const version = request.version ?? own?.version ?? nextVersion(state, subject)
  const taken = state.version(subject, version)
  // A version that was deleted for that purpose may get another id, other metadata or other rules.
  const isReplaced =
    taken?.deleted === true &&
    (taken.id !== id || !isSameContract(taken, content)) &&
    (yield* isSpellingOf(state, subject, content, taken))
  const known = taken?.id === id && !isReplaced ? taken : undefined
  const holder = known ?? holders.find((one) => one !== taken)
  // A repeated registration may omit the metadata and the rules.
  const meant = { metadata: content.metadata ?? known?.metadata, ruleSet: content.ruleSet ?? known?.ruleSet }
  if (holder === undefined) for (const part of PARTS) checkShape(part, request[part])
  else if (!isSameContract(holder, meant) || !(yield* isSpellingOf(state, subject, content, holder))) {
    fail(Code.NOT_PERMITTED, `The id ${id} belongs to another schema. Import into an empty context or registry.`)
  }
  const records: Array<RegistryRecord> = []
  if (taken !== undefined && taken.id !== id) {
    if (!isReplaced) {
      fail(Code.ID_DIFFERS, `Version ${version} of "${subject}" already exists with the id ${taken.id}, not ${id}.`)
    }
    records.push({ type: "HIGHEST_ID", context, value: state.highestIds.get(context) ?? 0 })
  }
  if (request.maxId !== undefined && request.maxId > (state.highestIds.get(context) ?? 0)) {
    records.push({ type: "HIGHEST_ID", context, value: request.maxId })
  }
  const place = { subject, version, id, deleted: request.deleted }
  const placed = holder === undefined ? { ...content, ...place, guid: undefined } : copyOf(holder, place)
  const value = { ...placed, guid: guidFor(state, placed, request.guid) }
  if (known?.deleted === value.deleted && known.guid === value.guid) return { version: known, records }
  checkSize(value.schema)
  checkNumbers(value)
  return { version: value, records: [...records, { type: "SCHEMA", subject, version, value }] }
}
