/**
 * Replay of config and client quota changes. Like the rest of `replay`, it is deterministic and has a result for every
 * command. It rechecks only that the topic still exists, and that no tier is dropped by accident. A compare-and-set of
 * `import.source` is decided here, because the proposing node's image may be behind.
 */

import { HashMap, Option } from "effect"
import { listElements } from "../config/ConfigDefinition.ts"
import { IMPORT_SOURCE } from "../config/TopicConfig.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { entityKey } from "./ClientQuotas.ts"
import { type AlterClientQuotas, type AlterConfigs, type ConfigChange, ConfigOp, ConfigResource } from "./Command.ts"
import { swapOf, swapProblem } from "./ImportSupport.ts"
import { EMPTY_DELTA } from "./MetadataDelta.ts"
import type { MetadataFields, MetadataImage, TopicImage } from "./MetadataImage.ts"
import { APPLIED, type Outcome, rejected } from "./Outcome.ts"
import { disablingProblem } from "./TieredTopics.ts"
import { isTiered, withoutTiers } from "./Tiers.ts"

export const withTopic = (image: MetadataImage, topic: TopicImage): Partial<MetadataFields> => ({
  topicsByName: HashMap.set(image.fields.topicsByName, topic.name, topic),
  topicsById: HashMap.set(image.fields.topicsById, topic.topicId, topic)
})

export const alterConfigs = (image: MetadataImage, command: AlterConfigs): Outcome => {
  switch (command.resourceType) {
    case ConfigResource.TOPIC:
      return alterTopic(image, command)
    case ConfigResource.BROKER:
      return alterBroker(image, command)
    case ConfigResource.GROUP:
      return {
        fields: { groupConfigs: alterNamed(image.groupConfigs, command) },
        delta: { ...EMPTY_DELTA, groupConfigsChanged: [command.resource] },
        result: APPLIED
      }
    case ConfigResource.CLIENT_METRICS:
      return {
        fields: { clientMetrics: alterNamed(image.clientMetrics, command) },
        delta: EMPTY_DELTA,
        result: APPLIED
      }
    default:
      return rejected(ErrorCode.INVALID_REQUEST, `The resource type ${command.resourceType} has no configs.`)
  }
}

const alterTopic = (image: MetadataImage, command: AlterConfigs): Outcome => {
  const topic = image.topicById(command.resource)
  if (topic === undefined) {
    return rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `There is no topic with the id ${command.resource}.`)
  }
  const conflict = swapProblem(topic.configs, command.changes)
  if (conflict !== undefined) return rejected(ErrorCode.INVALID_UPDATE_VERSION, conflict)
  const changed = { ...topic, configs: changedConfigs(topic.configs, command.changes, () => "") }
  const problem = disablingProblem(topic, changed)
  if (problem !== undefined) return rejected(ErrorCode.INVALID_CONFIG, problem)
  return {
    fields: { ...withTopic(image, changed), ...(!isTiered(changed) && withoutTiers(image, topic)) },
    delta: { ...EMPTY_DELTA, topicConfigsChanged: [changed] },
    result: APPLIED
  }
}

const alterBroker = (image: MetadataImage, command: AlterConfigs): Outcome => {
  const brokerConfigs = new Map(image.brokerConfigs)
  const values = changedConfigs(brokerConfigs.get(command.resource) ?? new Map(), command.changes, () => "")
  if (values.size === 0) brokerConfigs.delete(command.resource)
  else brokerConfigs.set(command.resource, values)
  return { fields: { brokerConfigs }, delta: { ...EMPTY_DELTA, brokerConfigsChanged: true }, result: APPLIED }
}

type Named = HashMap.HashMap<string, ReadonlyMap<string, string>>

/** Applies the changes to a named resource, and removes the resource if it has no values left. */
const alterNamed = (all: Named, { resource, changes }: AlterConfigs): Named => {
  const before = Option.getOrElse(HashMap.get(all, resource), () => new Map<string, string>())
  const values = changedConfigs(before, changes, () => "")
  return values.size === 0 ? HashMap.remove(all, resource) : HashMap.set(all, resource, values)
}

/**
 * Returns the overrides after the changes. `inherited` gives the starting value for an APPEND or SUBTRACT on a list
 * that has no override. `DecideConfigs` turns such a change into a SET, so that replay depends only on the metadata
 * image.
 */
export const changedConfigs = (
  overrides: ReadonlyMap<string, string>,
  changes: ReadonlyArray<ConfigChange>,
  inherited: (name: string) => string
): ReadonlyMap<string, string> => {
  const values = new Map(overrides)
  for (const { name, op, value } of changes) {
    if (op === ConfigOp.DELETE) values.delete(name)
    else if (op === ConfigOp.SET) values.set(name, value ?? "")
    else {
      const elements = listElements(values.get(name) ?? inherited(name))
      const named = listElements(value ?? "")
      const next =
        op === ConfigOp.APPEND
          ? [...elements, ...named.filter((element, i) => !elements.includes(element) && named.indexOf(element) === i)]
          : elements.filter((element) => !named.includes(element))
      values.set(name, next.join(","))
    }
  }
  const source = swapOf(changes)?.[1]
  if (source === "") values.delete(IMPORT_SOURCE)
  else if (source !== undefined) values.set(IMPORT_SOURCE, source)
  return values
}

export const alterClientQuotas = (image: MetadataImage, { entity, changes }: AlterClientQuotas): Outcome => {
  const id = entityKey(entity)
  const before = Option.getOrUndefined(HashMap.get(image.clientQuotas, id))
  const values = new Map(before?.values)
  for (const { key, value } of changes) {
    if (value === null) values.delete(key)
    else values.set(key, value)
  }
  const clientQuotas =
    values.size === 0 ? HashMap.remove(image.clientQuotas, id) : HashMap.set(image.clientQuotas, id, { entity, values })
  return { fields: { clientQuotas }, delta: { ...EMPTY_DELTA, clientQuotasChanged: true }, result: APPLIED }
}
