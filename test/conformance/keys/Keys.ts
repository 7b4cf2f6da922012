/**
 * Finds the keys of a message from its descriptor. A key is a field by which a client matches a result to its request,
 * such as a topic name or a partition index.
 */
import { isDeepStrictEqual } from "node:util"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { type Fields, type FieldType, includes, type Message } from "@chronik-effect/core/protocol/codec/Descriptor.ts"

export type Struct = Readonly<Record<string, unknown>>
export type Kind = keyof typeof KINDS

/** The path of a field is its message's name, followed by the names of the fields that lead to it. */
const endsWith = (names: string): RegExp => new RegExp(`\\b(${names.trim().split(/\s+/).join("|")})$`)

/** Requests and responses have different names for the same key. The first match wins. */
const KINDS = {
  user: endsWith("user users.name deletions.name upsertions.name"),
  topic: endsWith(String.raw`topic topicName topicNames \w*[tT]opic\w*.name responses.name results.name`),
  topicId: endsWith("topicId"),
  partition: endsWith("partition partitions partitionIndex partitionIndexes partitionId index"),
  group: endsWith("groupId groupIds moreGroupIds groups groupsNames"),
  member: endsWith("memberId"),
  instance: endsWith("groupInstanceId instanceId"),
  coordinator: endsWith("coordinatorKeys coordinators.key"),
  transaction: endsWith("transactionalId transactionalIds v3AndBelowTransactionalId"),
  producer: endsWith("markers.producerId"),
  resourceType: endsWith("resourceType"),
  resource: endsWith("resourceName"),
  entityType: endsWith("entityType"),
  entity: endsWith("entityName match"),
  principalType: endsWith("ownerPrincipalType CreateDelegationTokenResponse.principalType"),
  principal: endsWith("ownerPrincipalName CreateDelegationTokenResponse.principalName"),
  feature: endsWith("feature"),
  state: endsWith("stateFilters unknownStateFilters"),
  /** These lists have no key fields, so clients match their elements by position. */
  position: endsWith("creations CreateAclsResponse.results filters filterResults")
}

/** Fields that have the name of a key, but that neither ask for a result nor give one. */
const NO_RESULTS = endsWith("forgottenTopicsData cursor nextCursor assignment JoinGroupResponse.members")

export interface KeyField {
  readonly path: string
  readonly type: FieldType
  readonly kind: Kind | undefined
}

const elementOf = (type: FieldType): FieldType => (type.kind === "array" ? type.element : type)

const kindOf = (path: string, type: FieldType): Kind | undefined =>
  (Object.keys(KINDS) as ReadonlyArray<Kind>).find(
    (kind) => KINDS[kind].test(path) && (kind === "position") === (elementOf(type).kind === "struct")
  )

const ownFields = (fields: Fields, version: number, parent: string) =>
  Object.entries(fields)
    .filter(([name, { versions }]) => includes(versions, version) && !NO_RESULTS.test(`${parent}.${name}`))
    .map(([name, { type }]) => {
      const path = `${parent}.${name}`
      return { name, path, type: elementOf(type), isList: type.kind === "array", kind: kindOf(path, type) }
    })

const fieldsIn = (fields: Fields, version: number, parent: string): ReadonlyArray<KeyField> =>
  ownFields(fields, version, parent).flatMap((field) => [
    field,
    ...(field.type.kind === "struct" ? fieldsIn(field.type.fields, version, field.path) : [])
  ])

export const fieldsOf = ({ fields, name }: Message<unknown>, version: number): ReadonlyArray<KeyField> =>
  fieldsIn(fields, version, name)

/** Returns the kinds of keys that both the request and the response have. */
export const sharedKinds = ({ request, response }: Api, version: number): ReadonlySet<Kind> => {
  const kindsOf = (message: Message<unknown>) => fieldsOf(message, version).flatMap(({ kind }) => kind ?? [])
  const repeated = kindsOf(response)
  return new Set(kindsOf(request).filter((kind) => repeated.includes(kind)))
}

/** One thing that a request asks for, or that a response reports on, such as a partition of a topic. */
export interface Item {
  readonly keys: Readonly<Partial<Record<Kind, unknown>>>
  /** The kinds below a level with an error. A client applies that error to all of them, without reading their keys. */
  readonly failed: ReadonlySet<Kind>
}

export const itemsOf = (message: Message<unknown>, version: number, kinds: ReadonlySet<Kind>, value: Struct) => {
  const visit = (fields: Fields, parent: string, struct: Struct, outer: Item): ReadonlyArray<Item> => {
    const all = ownFields(fields, version, parent)
    const isKey = ({ kind }: KeyField): boolean => kind !== undefined && kinds.has(kind)
    const own = all.filter((field) => !field.isList && isKey(field))
    const keys = { ...outer.keys, ...Object.fromEntries(own.map(({ kind, name }) => [kind, struct[name]])) }
    const isIdentified = (kind: Kind): boolean => parent !== message.name && kind in keys
    const failed = struct.errorCode ? [...kinds].filter((kind) => !isIdentified(kind)) : []
    const item = { keys, failed: new Set([...failed, ...outer.failed]) }
    const inner = all.flatMap((field) =>
      (field.isList ? ((struct[field.name] ?? []) as ReadonlyArray<unknown>) : []).flatMap((element, at) => {
        const { type, path, kind } = field
        const key = isKey(field) && { [kind!]: kind === "position" ? at : element }
        const keyed = { ...item, keys: { ...keys, ...key } }
        if (type.kind !== "struct") return key ? [keyed] : []
        return key || fieldsIn(type.fields, version, path).some(isKey)
          ? visit(type.fields, path, element as Struct, keyed)
          : []
      })
    )
    return inner.length > 0 ? inner : [item]
  }
  return visit(message.fields, message.name, value, { keys: {}, failed: new Set() })
}

/**
 * Returns the request with another value in the key field at `path`. If the field is in a list, the value goes into a
 * new first element, so that the request has both values. Returns undefined if the request would stay the same.
 */
export const withKey = (request: Struct, path: string, value: unknown): Struct | undefined => {
  const change = (found: unknown, [name, ...rest]: ReadonlyArray<string>): unknown => {
    if (!Array.isArray(found))
      return name === undefined ? value : found && { ...found, [name]: change((found as Struct)[name], rest) }
    if (found.length === 0) return found
    const changed = change(found[0], name === undefined ? [] : [name, ...rest])
    // The elements of a quota's entity form one key together.
    const grows =
      name === undefined || name === "entity" || !(Array.isArray(found[0][name]) || "entityType" in found[0])
    return [changed, ...found.slice(grows ? 0 : 1)]
  }
  const varied = change(request, path.split(".").slice(1)) as Struct
  return isDeepStrictEqual(varied, request) ? undefined : varied
}
