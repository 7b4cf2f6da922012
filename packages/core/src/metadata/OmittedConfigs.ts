/**
 * AlterConfigs resets the configs that it leaves out. Unlike Kafka, a node rejects the request if only that reset would
 * delete data, because tools send it to change a single config.
 */
import type { BrokerConfig } from "../config/BrokerConfig.ts"
import { loweredConfigs } from "../config/KeepingConfigs.ts"
import { newlyDeleted } from "../config/RetentionChange.ts"
import { settingsAfterImport } from "../config/TopicSettings.ts"
import { topicConfigValue } from "../config/TopicValues.ts"
import { ConfigResource } from "./Command.ts"
import { brokerWith, type ConfigTarget } from "./ConfigTarget.ts"

type Configs = ReadonlyMap<string, string>

const COMPACTION_DELAYS = ["min.compaction.lag.ms", "delete.retention.ms"]

const deletedFromTopic = (before: Configs, after: Configs, broker: BrokerConfig): string | undefined => {
  const next = settingsAfterImport({ configs: after }, broker)
  const delay = (configs: Configs, name: string): number => Number(topicConfigValue(configs, broker, name))
  const compactsEarlier = next.compacts && COMPACTION_DELAYS.some((name) => delay(after, name) < delay(before, name))
  return (
    newlyDeleted(settingsAfterImport({ configs: before }, broker), next) ??
    (compactsEarlier ? "replaced records and tombstones earlier" : undefined)
  )
}

/** Returns why the target must not get exactly `values`, which are valid, or undefined if it may. */
export function omissionProblem(target: ConfigTarget, values: Configs, broker: BrokerConfig): string | undefined {
  const deletedBy = (before: Configs, after: Configs): string | undefined => {
    if (target.resourceType === ConfigResource.TOPIC) return deletedFromTopic(before, after, broker)
    if (target.resourceType !== ConfigResource.BROKER) return undefined
    const next = brokerWith(broker, target.resource, after)
    const [lowered] = loweredConfigs(brokerWith(broker, target.resource, before), next)
    return lowered?.deleted(lowered.valueOn(next))
  }
  const kept = new Map([...target.overrides, ...values])
  const deleted = deletedBy(kept, values)
  if (deleted === undefined) return undefined
  const causes = [...kept].filter(
    ([name, value]) =>
      !values.has(name) &&
      (deletedBy(kept, new Map([...kept].filter(([other]) => other !== name))) ??
        deletedBy(new Map([...values, [name, value]]), values)) !== undefined
  )
  return (
    `The request leaves out ${causes.map((cause) => cause.join("=")).join(" and ")}, which would delete ${deleted}. ` +
    "AlterConfigs replaces all configs, so list those too, with their old or new values. IncrementalAlterConfigs changes single configs."
  )
}
