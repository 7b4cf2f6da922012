/**
 * Differences in consumer groups.
 */
import { anyStruct, type Rule } from "../Rule.ts"

const byExpression = (text: unknown): boolean => typeof text === "string" && text.includes("expression")

export const groupRules: ReadonlyArray<Rule> = [
  {
    api: "ConsumerGroupDescribe",
    path: /^groups\.(groupEpoch|assignmentEpoch|groupState|members\.memberEpoch|members\.assignment\.topicPartitions\[\])$/,
    what:
      "If a group subscribes by regular expression, its epochs, its state and its members' current assignments " +
      "can differ. The target assignment is the same.",
    when: (_, request) => (request.groupIds as ReadonlyArray<unknown>).some(byExpression),
    reason: "The brokers resolve the expression at different times, so they go through different numbers of epochs."
  },
  {
    api: "ConsumerGroupHeartbeat",
    path: "errorCode",
    what:
      "If a member's group no longer exists, Kafka returns `GROUP_ID_NOT_FOUND`. chronik-effect returns " +
      "`UNKNOWN_MEMBER_ID`.",
    when: ({ kafka, ours }, { memberEpoch }) => kafka === 69 && ours === 25 && Number(memberEpoch) > 0,
    reason: "Consumers treat Kafka's error as fatal and stop. After `UNKNOWN_MEMBER_ID`, they rejoin."
  },
  {
    api: "OffsetFetch",
    path: "groups.errorCode",
    what:
      "For a member epoch without a member id, Kafka returns `UNKNOWN_SERVER_ERROR`. chronik-effect returns " +
      "`UNKNOWN_MEMBER_ID`.",
    when: ({ kafka }, request) =>
      kafka === -1 && anyStruct(request, ({ memberId, memberEpoch }) => memberId === null && Number(memberEpoch) >= 0),
    reason: "Kafka's error comes from an exception on the missing id."
  },
  {
    api: "OffsetDelete",
    path: "topics.partitions.errorCode",
    what:
      "While a member joins a classic group, chronik-effect returns `GROUP_SUBSCRIBED_TO_TOPIC` for that " +
      "member's topics, or for any topic if it cannot parse the subscription. Kafka checks only the previous " +
      "generation, and deletes the offsets.",
    when: ({ kafka, ours }) => kafka === 0 && ours === 86,
    reason: "Without the offsets, the new member would fall back to `auto.offset.reset` a moment later."
  }
]
