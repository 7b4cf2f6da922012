/**
 * ConsumerGroupHeartbeat (key 68), consumer protocol (KIP-848): a member uses it to join, stay in or leave a group, and
 * to receive its assignment. It never waits for other members, and responds when the resulting state is committed.
 *
 * Versions: v1 subscription by regular expression, and the member generates its own id (KIP-1082).
 *
 * The protocol is disabled if `group.coordinator.rebalance.protocols` lacks "consumer" or the feature `group.version`
 * is 0. Requests then get UNSUPPORTED_VERSION, as in Kafka.
 */
import { consumerHeartbeatError } from "@chronik-effect/core/group/model/Commands.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ConsumerGroupHeartbeatApi,
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse
} from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"

const MEMBER_ID_MANDATORY_FROM = 1

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const handler: Handler<ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse> = {
    api: ConsumerGroupHeartbeatApi,
    handle: (request, { apiVersion, clientId, clientHost, principal, host }) => {
      const response = servesConsumerGroups(metadata)
        ? groups.ask({
            _tag: "ConsumerHeartbeat",
            ...request,
            asker: { principal, host },
            clientId: clientId ?? "",
            clientHost,
            requireMemberId: apiVersion >= MEMBER_ID_MANDATORY_FROM,
            uuid: groups.kafkaUuid()
          })
        : Effect.succeed(
            consumerHeartbeatError(ErrorCode.UNSUPPORTED_VERSION, "The consumer group protocol is disabled.")
          )
      return Effect.map(response, ({ _tag, assignment, ...result }) => ({
        throttleTimeMs: 0,
        ...result,
        assignment: assignment === null ? null : { topicPartitions: assignment }
      }))
    }
  }
  return handler
})

export const servesConsumerGroups = (metadata: MetadataStore["Service"]): boolean =>
  metadata.brokerConfig().list("group.coordinator.rebalance.protocols").includes("consumer") &&
  metadata.image().features.get("group.version") !== 0
