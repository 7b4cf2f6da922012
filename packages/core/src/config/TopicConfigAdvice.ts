/** What to write instead of a name that is not a topic config. */
import { nearest } from "../base/Suggest.ts"
import { BROKER_CONFIGS } from "./BrokerConfigDefinitions.ts"
import { TOPIC_CONFIGS } from "./TopicConfig.ts"

export interface Suggestion {
  readonly name: string
  /** Converts a value to the unit of the topic config, such as 3,600,000 for a number of hours. */
  readonly factor: number
}

/** The topic config for each of its names: its own, and those under which a broker sets its default. */
const TOPIC_NAMES: ReadonlyMap<string, Suggestion> = new Map(
  [...TOPIC_CONFIGS.values()].flatMap(({ name, synonyms }) =>
    [{ name, factor: 1 }, ...synonyms].map((synonym) => [synonym.name, { name, factor: synonym.factor }] as const)
  )
)

export const isBrokerConfig = (name: string): boolean => BROKER_CONFIGS.has(name)

/** Returns the topic config that a name stands for or misspells. A broker config that exists is not a misspelling. */
export const suggestedTopicConfig = (written: string): Suggestion | undefined =>
  TOPIC_NAMES.get(isBrokerConfig(written) ? written : (nearest(written, TOPIC_NAMES.keys()) ?? written))

/** Returns sentences that start with a space, or an empty string. */
export function topicConfigAdvice(written: string): string {
  const meant = suggestedTopicConfig(written)
  const origin = isBrokerConfig(written) ? " That is a broker config." : ""
  if (meant === undefined) return origin
  return `${origin} Did you mean "${meant.name}"?${meant.factor === 1 ? "" : " Its unit is milliseconds."}`
}
