/**
 * Metadata replay: applies a command to a metadata image, and returns the next image and what changed. Replay has a
 * result for every command and is deterministic: all nodes that apply the same entries get the same image, whatever
 * their configuration, clock or request validation (`Decide`).
 *
 * A command is built from an image that may not include commands still in flight, so its preconditions are checked
 * again here (the name is free, the epoch is current). If they fail, the command has no effect and its result is
 * `Rejected`. Checks that only `Decide` can make (limits, config values) are not repeated.
 *
 * `ReplayNodes` handles nodes, `ReplayPartitions` partitions, `ReplayConfigs` configs and quotas, and `ReplaySecurity`
 * ACLs and credentials.
 */

import { HashMap } from "effect"
import { assert, unreachable } from "../base/Assert.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { Command, CompareAndSet, CreatePartitions, CreateTopic, DeleteTopic } from "./Command.ts"
import { EMPTY_DELTA, type MetadataDelta } from "./MetadataDelta.ts"
import {
  type CommandResult,
  type MetadataFields,
  type MetadataImage,
  normalizedName,
  type TopicImage
} from "./MetadataImage.ts"
import { APPLIED, type Outcome, rejected } from "./Outcome.ts"
import { resetPartition } from "./PartitionReset.ts"
import { alterClientQuotas, alterConfigs, withTopic } from "./ReplayConfigs.ts"
import { fenceNode, registerNode, unregisterNode } from "./ReplayNodes.ts"
import { newPartitions, partitionOps } from "./ReplayPartitions.ts"
import {
  alterScramCredentials,
  createAcls,
  deleteAcls,
  putDelegationToken,
  removeDelegationTokens
} from "./ReplaySecurity.ts"
import { advanceTiers, withoutTiers } from "./Tiers.ts"

/**
 * The number of log entries for which an applied command's id is remembered. This is far longer than a forwarded
 * command can be delayed.
 */
export const COMMAND_ID_WINDOW = 65_536

export interface Replayed {
  readonly image: MetadataImage
  readonly delta: MetadataDelta
  readonly result: CommandResult
}

/**
 * Applies the entry at `index`.
 *
 * **Gotchas** `index` must increase, but may skip entries that carry no command, such as the first entry of a term.
 */
export const replay = (image: MetadataImage, command: Command, index: number): Replayed => {
  assert(index >= image.offset, `metadata entry ${index} was already applied: the image is at ${image.offset}`)
  const endOffset = index + 1
  const id = command.commandId ?? null
  const before = id === null ? undefined : image.appliedCommand(id)
  if (before !== undefined) {
    return { image: image.with({ offset: endOffset }), delta: EMPTY_DELTA, result: before.result }
  }
  const outcome = apply(image, command, endOffset)
  const remembered = id === null ? {} : remember(image, id, endOffset, outcome.result)
  return {
    image: image.with({ ...outcome.fields, ...remembered, offset: endOffset }),
    delta: outcome.delta,
    result: outcome.result
  }
}

const apply = (image: MetadataImage, command: Command, endOffset: number): Outcome => {
  switch (command._tag) {
    case "RegisterNode":
      return registerNode(image, command, endOffset)
    case "FenceNode":
      return fenceNode(image, command)
    case "UnregisterNode":
      return unregisterNode(image, command.nodeId)
    case "CreateTopic":
      return createTopic(image, command, endOffset)
    case "DeleteTopic":
      return deleteTopic(image, command)
    case "CreatePartitions":
      return createPartitions(image, command, endOffset)
    case "PartitionOps":
      return partitionOps(image, command, endOffset)
    case "ResetPartition":
      return resetPartition(image, command, endOffset)
    case "AlterConfigs":
      return alterConfigs(image, command)
    case "AlterClientQuotas":
      return alterClientQuotas(image, command)
    case "CreateAcls":
      return createAcls(image, command)
    case "DeleteAcls":
      return deleteAcls(image, command)
    case "AlterScramCredentials":
      return alterScramCredentials(image, command)
    case "PutDelegationToken":
      return putDelegationToken(image, command)
    case "RemoveDelegationTokens":
      return removeDelegationTokens(image, command)
    case "AllocateProducerIds":
      return {
        fields: { nextProducerId: image.nextProducerId + command.count },
        delta: EMPTY_DELTA,
        result: { _tag: "ProducerIds", first: image.nextProducerId, count: command.count }
      }
    case "SetFeature": {
      const features = new Map(image.features).set(command.name, command.level)
      return { fields: { features }, delta: EMPTY_DELTA, result: APPLIED }
    }
    case "CompareAndSet":
      return compareAndSet(image, command)
    case "RaiseFormat":
      return { fields: { format: Math.max(image.format, command.format) }, delta: EMPTY_DELTA, result: APPLIED }
    case "AdvanceTiers":
      return advanceTiers(image, command)
    default:
      return unreachable(command)
  }
}

const compareAndSet = (image: MetadataImage, { name, expected, value }: CompareAndSet): Outcome => {
  if ((image.variables.get(name) ?? null) !== expected) {
    return rejected(ErrorCode.INVALID_UPDATE_VERSION, `Another request has changed the variable '${name}'.`)
  }
  const variables = new Map(image.variables)
  if (value === null) variables.delete(name)
  else variables.set(name, value)
  return { fields: { variables }, delta: EMPTY_DELTA, result: APPLIED }
}

// --- topics

const createTopic = (image: MetadataImage, command: CreateTopic, endOffset: number): Outcome => {
  if (image.topic(command.name) !== undefined) {
    return rejected(ErrorCode.TOPIC_ALREADY_EXISTS, `Topic '${command.name}' already exists.`)
  }
  // Topic ids are random, but a proposal that is retried without a command id carries the same topic id again.
  const sameId = image.topicById(command.topicId)
  if (sameId !== undefined) {
    return rejected(ErrorCode.TOPIC_ALREADY_EXISTS, `The topic id ${command.topicId} belongs to '${sameId.name}'.`)
  }
  const colliding = image.collidingTopic(command.name)
  if (colliding !== undefined) {
    return rejected(
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      `Topic '${command.name}' collides with existing topic: ${colliding}`
    )
  }
  const topic: TopicImage = {
    name: command.name,
    topicId: command.topicId,
    internal: command.internal,
    partitions: newPartitions(image, command.partitions, 0, endOffset),
    configs: new Map(command.configs)
  }
  const { topicsByName, topicsById, normalizedNames } = image.fields
  return {
    fields: {
      topicsByName: HashMap.set(topicsByName, topic.name, topic),
      topicsById: HashMap.set(topicsById, topic.topicId, topic),
      normalizedNames: HashMap.set(normalizedNames, normalizedName(topic.name), topic.name),
      nextLogId: image.nextLogId + topic.partitions.length
    },
    delta: { ...EMPTY_DELTA, topicsCreated: [topic], creationId: command.commandId ?? undefined },
    result: APPLIED
  }
}

const deleteTopic = (image: MetadataImage, command: DeleteTopic): Outcome => {
  const topic = image.topicById(command.topicId)
  if (topic === undefined) {
    return rejected(ErrorCode.UNKNOWN_TOPIC_ID, `There is no topic with the id ${command.topicId}.`)
  }
  const { topicsByName, topicsById, normalizedNames } = image.fields
  return {
    fields: {
      ...withoutTiers(image, topic),
      topicsByName: HashMap.remove(topicsByName, topic.name),
      topicsById: HashMap.remove(topicsById, topic.topicId),
      normalizedNames: HashMap.remove(normalizedNames, normalizedName(topic.name))
    },
    delta: { ...EMPTY_DELTA, topicsDeleted: [topic] },
    result: APPLIED
  }
}

const createPartitions = (image: MetadataImage, command: CreatePartitions, endOffset: number): Outcome => {
  const topic = image.topicById(command.topicId)
  if (topic === undefined) {
    return rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `There is no topic with the id ${command.topicId}.`)
  }
  if (topic.partitions.length !== command.from) {
    return rejected(
      ErrorCode.INVALID_PARTITIONS,
      `Topic currently has ${topic.partitions.length} partitions: another request has changed it meanwhile.`
    )
  }
  const added = newPartitions(image, command.partitions, command.from, endOffset)
  const changed = { ...topic, partitions: [...topic.partitions, ...added] }
  return {
    fields: { ...withTopic(image, changed), nextLogId: image.nextLogId + added.length },
    delta: { ...EMPTY_DELTA, partitionsAdded: [{ topic: changed, from: command.from }] },
    result: APPLIED
  }
}

// --- command ids

const remember = (
  image: MetadataImage,
  id: string,
  endOffset: number,
  result: CommandResult
): Pick<MetadataFields, "commands" | "commandIds" | "firstCommand"> => {
  let commands = HashMap.set(image.fields.commands, id, { endOffset, result })
  let commandIds = HashMap.set(image.fields.commandIds, endOffset, id)
  let firstCommand = image.fields.firstCommand
  for (; firstCommand <= endOffset - COMMAND_ID_WINDOW; firstCommand++) {
    if (HashMap.isEmpty(image.fields.commands)) {
      firstCommand = endOffset
      break
    }
    const expired = HashMap.get(commandIds, firstCommand)
    if (expired._tag === "None") continue
    commandIds = HashMap.remove(commandIds, firstCommand)
    commands = HashMap.remove(commands, expired.value)
  }
  return { commands, commandIds, firstCommand }
}
