/**
 * Known differences in configs, logins and follower reads that the differential test does not provoke. `setConfigs.test.ts`
 * checks those in configs, and Kafka's own integration tests meet most of the others.
 */
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { codeList, type UntestedCase } from "./Rule.ts"

const OWN_TOPIC_CONFIGS = [...TOPIC_CONFIGS.values()].flatMap(({ name, isInKafka }) => (isInKafka ? [] : name))

export const configCases: ReadonlyArray<UntestedCase> = [
  {
    what: "A request sets a [broker config that only Kafka has](#broker-configs-that-only-kafka-has).",
    reason:
      "chronik-effect stores and describes it, and logs that it has no effect. Unlike Kafka, it checks neither the " +
      "value nor whether the config can change at run time."
  },
  {
    what: "A broker starts with a config that only Kafka has.",
    reason: "chronik-effect reports at startup that it ignores the config, and does not describe it."
  },
  {
    what: "A request sets `config.providers`, or a TLS or SASL config other than a key store or a trust store.",
    reason:
      "Kafka accepts the request. chronik-effect rejects it, because the change would not take effect before a restart."
  },
  {
    what: "A request sets a listener's connection limit for all brokers.",
    reason: "Kafka accepts the request. chronik-effect needs a broker id, because nodes can have different listeners."
  },
  {
    what: "DescribeConfigs lists a listener's key store, trust store or connection limit.",
    reason: "Kafka reports it as read-only. chronik-effect does not, because both brokers can change it at run time."
  },
  {
    what: "A request sets one of Kafka's internal topic or group configs, such as `internal.segment.bytes`.",
    reason: "Kafka accepts it for its own tests. chronik-effect rejects it as unknown, because it would have no effect."
  },
  {
    what: `A topic sets one of these configs: ${codeList(OWN_TOPIC_CONFIGS)}.`,
    reason:
      "Kafka does not have these configs. chronik-effect describes them only if they are set, because some tools " +
      "copy all described configs to another cluster."
  }
]

export const loginCases: ReadonlyArray<UntestedCase> = [
  {
    what: "After SaslHandshake, a client sends a request other than SaslAuthenticate or ApiVersions.",
    reason:
      "Kafka returns `ILLEGAL_SASL_STATE` and closes the connection. chronik-effect closes the connection without " +
      "decoding the request of an unauthenticated client. It accepts another SaslHandshake, and serves a client " +
      "that is re-authenticating until its session expires."
  },
  {
    what: "A client sends an invalid OAUTHBEARER token.",
    reason:
      "Kafka first sends an error status, which the client must acknowledge. chronik-effect returns " +
      "`SASL_AUTHENTICATION_FAILED` at once, because KafkaJS mistakes that status for success."
  },
  {
    what: "A client sends an unsigned OAUTHBEARER token.",
    reason: "Kafka accepts it by default. chronik-effect always rejects it, because anyone can write such a token."
  },
  {
    what: "A delegation token has expired.",
    reason:
      "Kafka lists it until its next check. chronik-effect lists it for `delegation.token.expiry.check.interval.ms`, " +
      "or until another token is created."
  },
  {
    what: "A node is cut from its peers.",
    reason:
      "Kafka keeps its consumers with empty responses, and holds writes until they time out. chronik-effect " +
      "[sends them away](../reference/recovery.md#a-node-that-cannot-make-progress). In FindCoordinator, and in Metadata " +
      "before v7, it names another node, which may not be the leader or the coordinator."
  },
  {
    what: "An admin client uses `bootstrap.controllers`.",
    reason:
      "chronik-effect has no controller listener, and returns `MISMATCHED_ENDPOINT_TYPE`. Use `bootstrap.servers`."
  }
]

export const readCases: ReadonlyArray<UntestedCase> = [
  {
    what: "ListOffsets with the debugging replica id, -2, looks for a timestamp beyond the high watermark.",
    reason:
      "Kafka searches the whole log. chronik-effect searches only committed records, because a new leader can " +
      "replace the others during the search."
  },
  {
    what: "DescribeShareGroupOffsets names a partition that the group has fetched from, but has acknowledged nothing of.",
    reason:
      "Kafka reports no start offset, even for an empty partition. chronik-effect reports where the group starts. " +
      "It stores that offset at the first fetch, so that a restart cannot move a `latest` start past new records."
  }
]
