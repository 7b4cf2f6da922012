/**
 * The binary encoding of a whole metadata image: one positional msgpack array, `[version, format, clusterId, offset,
 * nextLogId, nextProducerId, brokers, brokerConfigs, features, topics, commands, groupConfigs, clientMetrics,
 * clientQuotas, acls, scramUsers, delegationTokens, variables]`.
 *
 * Version 1 has no replica directories, version 2 ends after `commands`, version 3 after `clientQuotas`, and version 4 after
 * `delegationTokens`. Version 6 adds `format`, and version 7 has version 2 of the registrations (`RegistrationCodec`).
 * Only version 7 is written. A partition's `addedAt` and `move`, and a topic's list of `uncleanAt`, are optional trailing fields.
 *
 * Everything is sorted by id or name, so equal images have equal bytes on every node. `server/metadata/SnapshotFile`
 * handles integrity (checksum and atomic replacement).
 */

import { HashMap } from "effect"
import { joining, packing, rowsOf } from "../base/Packing.ts"
import { atOnce, sorting, visiting, type Work } from "../base/Work.ts"
import { aclKey } from "../security/Acl.ts"
import type { ScramCredential, ScramMechanism } from "../security/Credentials.ts"
import { type ClientQuota, entityKey } from "./ClientQuotas.ts"
import { entityPartOf } from "./CommandCodec.ts"
import {
  type AppliedCommand,
  type BrokerImage,
  type CommandResult,
  emptyImage,
  FORMAT_UNRAISED,
  MetadataImage,
  normalizedName,
  type PartitionImage,
  type ReassignmentState,
  type TopicImage
} from "./MetadataImage.ts"
import { registrationFields, registrationOf } from "./RegistrationCodec.ts"
import { NO_LEARNERS } from "./Replicas.ts"
import { MetadataFormatError, pack, Row, unpack } from "./Row.ts"
import { aclOf, packAcl, packScram, packToken, scramOf, tokenOf } from "./SecurityCodec.ts"

const VERSION = 7

export function* encodingSnapshot(image: MetadataImage): Work<Uint8Array> {
  const row = yield* rowOf(image)
  const parts: Array<Uint8Array> = []
  yield* packing(row, pack, parts)
  return yield* joining(parts)
}

export const encodeSnapshot = (image: MetadataImage): Uint8Array => atOnce(encodingSnapshot(image))

/** The first byte of a msgpack array with 16 or more elements. Two bytes of length follow. */
const LONG_ARRAY = 0xdc

/**
 * Returns the format of a snapshot without decoding it, so it also works for the snapshots of later releases. Numbers
 * below 128 take one byte each.
 */
export const formatOfSnapshot = ([header, , , version = 0, format = FORMAT_UNRAISED]: Uint8Array): number =>
  header === LONG_ARRAY && version >= 6 ? format : FORMAT_UNRAISED

function* rowOf(image: MetadataImage): Work<Array<unknown>> {
  return [
    VERSION,
    image.format,
    image.clusterId,
    image.offset,
    image.nextLogId,
    image.nextProducerId,
    [...image.brokers.values()].sort((a, b) => a.nodeId - b.nodeId).map(packBroker),
    sorted(image.brokerConfigs).map(packConfigs),
    sorted(image.features),
    yield* sortedRows(image.topics(), (a, b) => (a.name < b.name ? -1 : 1), packTopic),
    yield* sortedRows(
      image.fields.commands,
      ([, a], [, b]) => a.endOffset - b.endOffset,
      ([id, { endOffset, result }]) => [id, endOffset, packResult(result)]
    ),
    yield* sortedRows(image.groupConfigs, byKey, packConfigs),
    yield* sortedRows(image.clientMetrics, byKey, packConfigs),
    yield* sortedRows(image.clientQuotas, byKey, ([, { entity, values }]) => [entity, sorted(values)]),
    yield* sortedRows(image.acls, byKey, ([, acl]) => packAcl(acl)),
    yield* sortedRows(image.scramUsers, byKey, ([user, credentials]) => [
      user,
      [...credentials].sort(([a], [b]) => a - b).map(([mechanism, credential]) => [mechanism, packScram(credential)])
    ]),
    yield* sortedRows(image.delegationTokens, byKey, ([, token]) => packToken(token)),
    yield* sortedRows(image.variables, byKey, (entry) => entry)
  ]
}

function* sortedRows<A>(
  items: Iterable<A>,
  compare: (a: NoInfer<A>, b: NoInfer<A>) => number,
  toRow: (item: NoInfer<A>) => unknown
): Work<unknown> {
  const all: Array<A> = []
  yield* visiting(items, (item) => all.push(item))
  return rowsOf(yield* sorting(all, compare), toRow)
}

const byKey = (a: readonly [string, unknown], b: readonly [string, unknown]): number => (a[0] < b[0] ? -1 : 1)

const packConfigs = ([resource, values]: [string, ReadonlyMap<string, string>]): ReadonlyArray<unknown> => [
  resource,
  sorted(values)
]

const sorted = <V>(map: Iterable<readonly [string, V]>): Array<[string, V]> =>
  Array.from(map, ([key, value]): [string, V] => [key, value]).sort(byKey)

const packBroker = (broker: BrokerImage): ReadonlyArray<unknown> => [
  ...registrationFields(broker),
  broker.fenced,
  broker.registeredAt
]

const packTopic = (topic: TopicImage): ReadonlyArray<unknown> => [
  topic.name,
  topic.topicId,
  topic.internal,
  sorted(topic.configs),
  rowsOf(topic.partitions, (p) => [
    p.logId,
    p.replicas,
    p.isr,
    p.leader,
    p.leaderEpoch,
    p.configVersion,
    p.adding,
    p.removing,
    p.electedAt,
    p.directories,
    p.unclean,
    p.target,
    ...(p.adding.length === 0 ? [] : [p.addedAt]),
    ...(p.move === undefined ? [] : [[p.move.original, p.move.pending, p.move.confirmed]])
  ]),
  ...(topic.partitions.some((p) => p.uncleanAt !== undefined) ? [topic.partitions.map((p) => p.uncleanAt ?? 0)] : [])
]

const packResult = (result: CommandResult): ReadonlyArray<unknown> => {
  switch (result._tag) {
    case "Applied":
      return [0]
    case "Rejected":
      return [1, result.errorCode, result.message]
    case "ProducerIds":
      return [2, result.first, result.count]
    case "PartitionsChanged":
      return [3, result.refused]
  }
}

/**
 * Decodes a snapshot into an image.
 *
 * **Errors** Throws `MetadataFormatError` for corrupt bytes, and for a version from a newer chronik-effect.
 */
export const decodeSnapshot = (bytes: Uint8Array): MetadataImage => {
  const row = new Row(unpack(bytes), "a metadata snapshot")
  const version = row.number()
  if (!Number.isInteger(version) || version < 1 || version > VERSION) {
    throw new MetadataFormatError(
      `The metadata snapshot has version ${version}, but this version of chronik-effect reads only versions up ` +
        `to ${VERSION}. Run a newer version.`
    )
  }
  const format = version >= 6 ? row.number() : FORMAT_UNRAISED
  const empty = emptyImage(row.string())
  const offset = row.number()
  const nextLogId = row.number()
  const nextProducerId = row.number()
  const brokers = row.array((r) => brokerOf(r, version >= 7 ? 2 : 1))
  const brokerConfigs = row.array(configsOf)
  const features = row.array((r): [string, number] => [r.string(), r.number()])
  // Version 1 has no replica directories, so assume the directory that each node has registered.
  const directoryOf = (node: number) => brokers.find((broker) => broker.nodeId === node)?.directoryId ?? ""
  const topics = row.array((r) => topicOf(r, version === 1 ? directoryOf : undefined))
  const commands = row.array((r): [string, AppliedCommand] => [
    r.string(),
    { endOffset: r.number(), result: r.struct(resultOf) }
  ])
  const later = version >= 3
  const groupConfigs = later ? row.array(configsOf) : []
  const clientMetrics = later ? row.array(configsOf) : []
  const clientQuotas = later ? row.array(quotaOf) : []
  const hasSecurity = version >= 4
  const acls = hasSecurity ? row.array(aclOf) : []
  const scramUsers = hasSecurity ? row.array(scramUserOf) : []
  const tokens = hasSecurity ? row.array(tokenOf) : []
  const variables = version >= 5 ? row.array(pairOf) : []
  return new MetadataImage({
    ...empty.fields,
    format,
    offset,
    nextLogId,
    nextProducerId,
    brokers: new Map(brokers.map((broker) => [broker.nodeId, broker])),
    brokerConfigs: new Map(brokerConfigs),
    groupConfigs: HashMap.fromIterable(groupConfigs),
    clientMetrics: HashMap.fromIterable(clientMetrics),
    clientQuotas: HashMap.fromIterable(clientQuotas.map((quota) => [entityKey(quota.entity), quota])),
    acls: HashMap.fromIterable(acls.map((acl) => [aclKey(acl), acl])),
    scramUsers: HashMap.fromIterable(scramUsers),
    delegationTokens: HashMap.fromIterable(tokens.map((token) => [token.tokenId, token])),
    features: new Map(features),
    variables: new Map(variables),
    topicsByName: HashMap.fromIterable(topics.map((topic) => [topic.name, topic])),
    topicsById: HashMap.fromIterable(topics.map((topic) => [topic.topicId, topic])),
    normalizedNames: HashMap.fromIterable(topics.map((topic) => [normalizedName(topic.name), topic.name])),
    commands: HashMap.fromIterable(commands),
    commandIds: HashMap.fromIterable(commands.map(([id, { endOffset }]) => [endOffset, id])),
    firstCommand: commands[0]?.[1].endOffset ?? offset
  })
}

const configsOf = (row: Row): [string, ReadonlyMap<string, string>] => [row.string(), new Map(row.array(pairOf))]

const quotaOf = (row: Row): ClientQuota => ({
  entity: row.array(entityPartOf),
  values: new Map(row.array((r): [string, number] => [r.string(), r.number()]))
})

const scramUserOf = (row: Row): [string, ReadonlyMap<ScramMechanism, ScramCredential>] => [
  row.string(),
  new Map(row.array((r): [ScramMechanism, ScramCredential] => [r.number() as ScramMechanism, r.struct(scramOf)]))
]

const pairOf = (row: Row): [string, string] => [row.string(), row.string()]

const brokerOf = (row: Row, version: number): BrokerImage => ({
  ...registrationOf(row, version),
  fenced: row.boolean(),
  registeredAt: row.number()
})

const topicOf = (row: Row, directoryOf: ((node: number) => string) | undefined): TopicImage => {
  const head = {
    name: row.string(),
    topicId: row.string(),
    internal: row.boolean(),
    configs: new Map(row.array(pairOf))
  }
  let partition = 0
  const partitions = row.array((r) => partitionOf(r, partition++, directoryOf))
  const offsets = row.hasMore ? row.numbers() : partitions.map((p) => (p.unclean ? p.electedAt : 0))
  return { ...head, partitions: partitions.map((p, i) => (offsets[i] ? { ...p, uncleanAt: offsets[i] } : p)) }
}

const partitionOf = (
  row: Row,
  partition: number,
  directoryOf: ((node: number) => string) | undefined
): PartitionImage => {
  const written = {
    partition,
    logId: row.number(),
    replicas: row.numbers(),
    isr: row.numbers(),
    leader: row.number(),
    leaderEpoch: row.number(),
    configVersion: row.number(),
    adding: row.numbers(),
    removing: row.numbers(),
    electedAt: row.number()
  }
  const later =
    directoryOf === undefined
      ? { directories: row.strings(), unclean: row.boolean(), target: row.numbers() }
      : { directories: written.replicas.map(directoryOf), unclean: false, target: [] }
  const { adding } = written
  const addedAt = adding.length === 0 ? NO_LEARNERS : row.hasMore ? row.numbers() : adding.map(() => 0)
  return { ...written, ...later, addedAt, ...(row.hasMore ? { move: row.struct(moveOf) } : {}) }
}

const moveOf = (row: Row): ReassignmentState => ({
  original: row.numbers(),
  pending: row.number(),
  confirmed: row.boolean()
})

const resultOf = (row: Row): CommandResult => {
  switch (row.number()) {
    case 0:
      return { _tag: "Applied" }
    case 1:
      return { _tag: "Rejected", errorCode: row.number(), message: row.string() }
    case 2:
      return { _tag: "ProducerIds", first: row.number(), count: row.number() }
    case 3:
      return { _tag: "PartitionsChanged", refused: row.array((r): [string, number] => [r.string(), r.number()]) }
    default:
      throw new MetadataFormatError(
        "The metadata snapshot contains an unknown command result. Run a newer version of chronik-effect."
      )
  }
}
