/**
 * The binary encoding of metadata commands: one positional msgpack array, `[tag, version, commandId, …fields]`.
 *
 * Positions are never reused or reordered. A new field is appended under a higher version, and decoding an older
 * version fills it with the value that was implied then. msgpackr's records extension is off, so that any msgpack
 * library can read the log. Golden tests pin the bytes of each command.
 */
import { unreachable } from "../base/Assert.ts"
import type { QuotaEntity, QuotaEntityType } from "./ClientQuotas.ts"
import {
  type AdvanceTiers,
  type AlterConfigs,
  type Command,
  type ConfigChange,
  type ConfigOp,
  ConfigResource,
  type ElectionOp,
  type NewPartition,
  type PartitionOp,
  type QuotaChange
} from "./Command.ts"
import { registrationFields, registrationOf } from "./RegistrationCodec.ts"
import { MetadataFormatError, pack, Row, unpack } from "./Row.ts"
import { aclOf, scramChangeOf, securityFields, tokenOf } from "./SecurityCodec.ts"

const TAG = {
  RegisterNode: 1,
  FenceNode: 2,
  UnregisterNode: 3,
  CreateTopic: 4,
  DeleteTopic: 5,
  CreatePartitions: 6,
  PartitionOps: 7,
  AlterConfigs: 8,
  AllocateProducerIds: 9,
  SetFeature: 10,
  AlterClientQuotas: 11,
  CreateAcls: 12,
  DeleteAcls: 13,
  AlterScramCredentials: 14,
  PutDelegationToken: 15,
  RemoveDelegationTokens: 16,
  ResetPartition: 17,
  CompareAndSet: 18,
  AdvanceTiers: 19,
  RaiseFormat: 20
} as const satisfies Record<Command["_tag"], number>

/** The readable versions by tag. Tags that are not listed have only version 1. */
const READABLE_VERSIONS: Readonly<Record<number, readonly [first: number, last: number]>> = {
  // Version 2 has a field for each of the node's details.
  [TAG.RegisterNode]: [1, 2],
  // Version 1 of PartitionOps had no directory id, and it cannot be inferred. Version 3 adds `pending`.
  [TAG.PartitionOps]: [2, 3],
  // Version 2 is for groups and client metrics, which a version 1 reader would mistake for topics.
  [TAG.AlterConfigs]: [1, 2]
}
const readVersions = (tag: number): readonly [first: number, last: number] => READABLE_VERSIONS[tag] ?? [1, 1]

export const encodeCommand = (command: Command): Uint8Array =>
  pack([TAG[command._tag], writtenVersion(command), command.commandId ?? null, ...fieldsOf(command)])

/** Returns the lowest version that holds the command. The cluster's format must allow it (`Formats.ts`). */
export const writtenVersion = (command: Command): number => {
  if (command._tag === "AlterConfigs") return configsVersion(command)
  if (command._tag === "PartitionOps") return command.ops.some((op) => op.pending !== undefined) ? 3 : 2
  return readVersions(TAG[command._tag])[1]
}

const configsVersion = ({ resourceType }: AlterConfigs): number =>
  resourceType === ConfigResource.TOPIC || resourceType === ConfigResource.BROKER ? 1 : 2

const fieldsOf = (command: Command): ReadonlyArray<unknown> => {
  switch (command._tag) {
    case "RegisterNode":
      return registrationFields(command)
    case "FenceNode":
      return [command.nodeId, command.incarnation, command.fenced]
    case "UnregisterNode":
      return [command.nodeId]
    case "CreateTopic":
      return [
        command.name,
        command.topicId,
        command.internal,
        command.partitions.map(packPartition),
        command.configs.map(([name, value]) => [name, value])
      ]
    case "DeleteTopic":
      return [command.topicId]
    case "CreatePartitions":
      return [command.topicId, command.from, command.partitions.map(packPartition)]
    case "PartitionOps":
      return [command.ops.map(packOp)]
    case "ResetPartition":
      return [command.topicId, command.partition, command.expectedConfigVersion, command.node, command.directoryId]
    case "AlterConfigs":
      return [command.resourceType, command.resource, command.changes.map(({ name, op, value }) => [name, op, value])]
    case "AlterClientQuotas":
      return [command.entity, command.changes.map(({ key, value }) => [key, value])]
    case "AllocateProducerIds":
      return [command.nodeId, command.count]
    case "SetFeature":
      return [command.name, command.level]
    case "CompareAndSet":
      return [command.name, command.expected, command.value]
    case "RaiseFormat":
      return [command.format, command.surveyedAt]
    case "AdvanceTiers":
      return tierFields(command)
    case "CreateAcls":
    case "DeleteAcls":
    case "AlterScramCredentials":
    case "PutDelegationToken":
    case "RemoveDelegationTokens":
      return securityFields(command)
    default:
      return unreachable(command)
  }
}

/**
 * Returns whether an encoded command may be a RegisterNode or an UnregisterNode. Checks only the tag, which follows the
 * one-byte array header.
 */
export const mayRegister = (bytes: Uint8Array): boolean =>
  bytes[1] === TAG.RegisterNode || bytes[1] === TAG.UnregisterNode

/** Returns the format of an encoded RaiseFormat. Any other command is not decoded, because it may be of that format. */
export const raisedFormat = (bytes: Uint8Array): number | undefined => {
  const command = bytes[1] === TAG.RaiseFormat ? decodeCommand(bytes) : undefined
  return command?._tag === "RaiseFormat" ? command.format : undefined
}

const packPartition = (partition: NewPartition): ReadonlyArray<unknown> => [
  partition.replicas,
  partition.isr,
  partition.leader
]

const packOp = (op: PartitionOp): ReadonlyArray<unknown> => [
  op.topicId,
  op.partition,
  op.expectedEpoch,
  op.expectedConfigVersion,
  op.election === null ? null : packElection(op.election),
  op.isr,
  op.replicas,
  op.adding,
  op.removing,
  op.target ?? null,
  op.countedDirectory ?? null,
  ...(op.pending === undefined ? [] : [op.pending])
]

const packElection = (election: ElectionOp): ReadonlyArray<unknown> => [
  election.leader,
  election.leaderEpoch,
  election.unclean,
  election.directoryId
]

/**
 * Decodes the command of one log entry.
 *
 * **Errors** Throws `MetadataFormatError` for corrupt bytes, and for tags or versions from a newer chronik-effect.
 */
export const decodeCommand = (bytes: Uint8Array): Command => {
  const row = new Row(unpack(bytes), "a metadata command")
  const tag = row.number()
  const version = row.number()
  const [first, last] = readVersions(tag)
  if (version > last) throw tooNew(`version ${version} of metadata command ${tag}`)
  if (version < first) throw tooOld(`version ${version} of metadata command ${tag}`)
  const commandId = row.nullable(() => row.string())
  const command = commandOf(tag, version, row)
  return commandId === null ? command : { ...command, commandId }
}

const tooNew = (what: string): MetadataFormatError =>
  new MetadataFormatError(
    `The metadata log contains ${what}, which this version of chronik-effect does not support. Run a newer version.`
  )

const tooOld = (what: string): MetadataFormatError =>
  new MetadataFormatError(`The metadata log contains ${what}, which was never released and is no longer supported.`)

const commandOf = (tag: number, version: number, row: Row): Command => {
  switch (tag) {
    case TAG.RegisterNode:
      return { _tag: "RegisterNode", ...registrationOf(row, version) }
    case TAG.FenceNode:
      return { _tag: "FenceNode", nodeId: row.number(), incarnation: row.number(), fenced: row.boolean() }
    case TAG.UnregisterNode:
      return { _tag: "UnregisterNode", nodeId: row.number() }
    case TAG.CreateTopic:
      return {
        _tag: "CreateTopic",
        name: row.string(),
        topicId: row.string(),
        internal: row.boolean(),
        partitions: row.array(partitionOf),
        configs: row.array((pair) => [pair.string(), pair.string()])
      }
    case TAG.DeleteTopic:
      return { _tag: "DeleteTopic", topicId: row.string() }
    case TAG.CreatePartitions:
      return { _tag: "CreatePartitions", topicId: row.string(), from: row.number(), partitions: row.array(partitionOf) }
    case TAG.PartitionOps:
      return { _tag: "PartitionOps", ops: row.array(opOf) }
    case TAG.ResetPartition:
      return resetOf(row)
    case TAG.AlterConfigs:
      return {
        _tag: "AlterConfigs",
        resourceType: row.number() as ConfigResource,
        resource: row.string(),
        changes: row.array(changeOf)
      }
    case TAG.AlterClientQuotas:
      return { _tag: "AlterClientQuotas", entity: row.array(entityPartOf), changes: row.array(quotaChangeOf) }
    case TAG.AllocateProducerIds:
      return { _tag: "AllocateProducerIds", nodeId: row.number(), count: row.number() }
    case TAG.SetFeature:
      return { _tag: "SetFeature", name: row.string(), level: row.number() }
    case TAG.CompareAndSet:
      return compareAndSetOf(row)
    case TAG.RaiseFormat:
      return { _tag: "RaiseFormat", format: row.number(), surveyedAt: row.number() }
    case TAG.AdvanceTiers:
      return advanceTiersOf(row)
    case TAG.CreateAcls:
      return { _tag: "CreateAcls", acls: row.array(aclOf) }
    case TAG.DeleteAcls:
      return { _tag: "DeleteAcls", acls: row.array(aclOf) }
    case TAG.AlterScramCredentials:
      return { _tag: "AlterScramCredentials", user: row.string(), changes: row.array(scramChangeOf) }
    case TAG.PutDelegationToken:
      return { _tag: "PutDelegationToken", token: row.struct(tokenOf) }
    case TAG.RemoveDelegationTokens:
      return { _tag: "RemoveDelegationTokens", tokenIds: row.strings() }
    default:
      throw tooNew(`command ${tag}`)
  }
}

const partitionOf = (row: Row): NewPartition => ({ replicas: row.numbers(), isr: row.numbers(), leader: row.number() })

const opOf = (row: Row): PartitionOp => ({
  topicId: row.string(),
  partition: row.number(),
  expectedEpoch: row.number(),
  expectedConfigVersion: row.number(),
  election: row.nullable(() =>
    row.struct((e) => ({
      leader: e.number(),
      leaderEpoch: e.number(),
      unclean: e.boolean(),
      directoryId: e.string()
    }))
  ),
  isr: row.nullable(() => row.numbers()),
  replicas: row.nullable(() => row.numbers()),
  adding: row.nullable(() => row.numbers()),
  removing: row.nullable(() => row.numbers()),
  target: row.nullable(() => row.numbers()),
  countedDirectory: row.nullable(() => row.string()),
  ...(row.hasMore ? { pending: row.number() } : {})
})

const resetOf = (row: Row): Command => ({
  _tag: "ResetPartition",
  topicId: row.string(),
  partition: row.number(),
  expectedConfigVersion: row.number(),
  node: row.number(),
  directoryId: row.string()
})

const compareAndSetOf = (row: Row): Command => ({
  _tag: "CompareAndSet",
  name: row.string(),
  expected: row.nullable(() => row.string()),
  value: row.nullable(() => row.string())
})

const tierFields = ({ tiers, archiver }: AdvanceTiers): ReadonlyArray<unknown> => [
  tiers.map(({ topicId, partition, leaderEpoch, startOffset, end }) => [
    topicId,
    partition,
    leaderEpoch,
    startOffset,
    end && [end.endOffset, end.timeline, end.epoch]
  ]),
  archiver && [archiver.name, archiver.value]
]

const advanceTiersOf = (row: Row): Command => ({
  _tag: "AdvanceTiers",
  tiers: row.array((tier) => ({
    topicId: tier.string(),
    partition: tier.number(),
    leaderEpoch: tier.number(),
    startOffset: tier.number(),
    end: tier.nullable(() =>
      tier.struct((end) => ({ endOffset: end.number(), timeline: end.string(), epoch: end.number() }))
    )
  })),
  archiver: row.nullable(() => row.struct((one) => ({ name: one.string(), value: one.string() })))
})

const changeOf = (row: Row): ConfigChange => ({
  name: row.string(),
  op: row.number() as ConfigOp,
  value: row.nullable(() => row.string())
})

export const entityPartOf = (row: Row): QuotaEntity[number] => [
  row.string() as QuotaEntityType,
  row.nullable(() => row.string())
]

const quotaChangeOf = (row: Row): QuotaChange => ({
  key: row.string(),
  value: row.nullable(() => row.number())
})
