/** The topics that a broker, its vendor's tools or the mirror keep for themselves. A leading "_" alone proves nothing. */
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import { MIRROR_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"

const VENDOR_TOPIC =
  /^(_confluent[-_](?!ksql)|__amazon_msk_(?!connect)|__remote_log_metadata$|__?redpanda[._]|__strimzi[-_]|__(Kafka)?CruiseControl|strimzi\.cruisecontrol\.|__auto_balancer_)/

export const belongsToCluster = (name: string): boolean =>
  isInternalTopic(name) || name === MIRROR_TOPIC || VENDOR_TOPIC.test(name)
