/** Collects the conditions of all groups that the client may describe, with one request per node. */
import { CONDITIONS, type Condition, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import {
  type Cause,
  isCondition,
  limitOf,
  type StateReason,
  stateText
} from "@chronik-effect/core/conditions/GroupConditions.ts"
import { causeIn } from "@chronik-effect/core/group/StateItems.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { byConcern } from "@chronik-effect/core/model/StateTexts.ts"
import { DescribeGroupStatesApi } from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import * as Effect from "effect/Effect"
import { transactionNamer } from "../admin/GroupStates.ts"
import { brokerError, type ClientError, errorFor } from "../connection/ClientError.ts"
import type { BrokerAddress } from "../connection/ClientOptions.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const TIMEOUT_MS = 10_000
const NO_HISTORY = 'Apache Kafka does not report on its groups. Use "chronik-effect group describe".'

export interface GroupHealth {
  readonly conditions: ReadonlyArray<Condition>
  /** The states that have not lasted long enough to be conditions, the worst first. */
  readonly notes: ReadonlyArray<{
    readonly reason: StateReason
    readonly message: string
    /** Whether the group is away for no longer than its own config allows. */
    readonly isExpected: boolean
  }>
}

const unchecked = (cause: string, node?: number): Condition => conditionOf({ _tag: "groups-unchecked", cause }, node)

function isExpectedAbsence({ limitMs }: Cause, { state }: StateReason): boolean {
  // Only a limit of its own says that a group is meant to be away.
  if (limitMs === undefined || state._tag !== "no-member") return false
  // A job that has finished leaves once. A timeout or repeated joins mean that it has crashed.
  return !state.hasTimedOut && !state.joins
}

const askNode = (client: KafkaClient, broker: BrokerAddress) =>
  client
    .unlessSilent(client.reach(broker), (connection) => connection.requestIfOffered(DescribeGroupStatesApi, {}))
    .pipe(
      Effect.tap((response) =>
        response && response.errorCode !== ErrorCode.NONE
          ? brokerError(response.errorCode, "Checking the groups")
          : Effect.void
      ),
      Effect.timeoutOrElse({
        duration: Math.min(TIMEOUT_MS, client.timeoutMs),
        orElse: () => errorFor({ _tag: "broker-timeout", address: `${broker.host}:${broker.port}` })
      }),
      Effect.match({
        onSuccess: (response) => ({
          node: broker.nodeId,
          response,
          failure: response === undefined ? NO_HISTORY : undefined
        }),
        onFailure: ({ message }) => ({ node: broker.nodeId, response: undefined, failure: message })
      })
    )

export const groupHealth = Effect.fnUntraced(function* (
  client: KafkaClient
): Effect.fn.Return<GroupHealth, ClientError> {
  const { brokers } = yield* client.metadata([])
  const answers = yield* Effect.forEach(brokers, (broker) => askNode(client, broker), { concurrency: "unbounded" })
  const all = answers.flatMap(({ response }) => response?.items ?? [])
  const causes = all
    .flatMap(({ json }) => causeIn(json) ?? [])
    .filter(({ reason }) => reason._tag in CONDITIONS)
    .sort((a, b) => b.forMs - a.forMs)
  const name = yield* transactionNamer(
    client,
    causes.flatMap(({ reason }) => ("state" in reason ? reason.state : []))
  )
  const reasonOf = ({ reason }: Cause): Cause["reason"] =>
    "state" in reason ? { ...reason, state: name(reason.state, reason) } : reason
  const notes = causes.flatMap((cause) => {
    const reason = reasonOf(cause)
    if (isCondition(cause) || !("state" in reason)) return []
    return {
      reason,
      message: `${stateText(reason)} That becomes a warning after ${ageText(limitOf(cause))}.`,
      isExpected: isExpectedAbsence(cause, reason)
    }
  })
  const gaps = [
    ...answers.flatMap(({ node, failure }) => (failure === undefined ? [] : unchecked(failure, node))),
    ...(answers.some(({ response }) => response?.isPartial)
      ? [unchecked("A coordinator is unavailable or still loading, or has too much to report.")]
      : []),
    ...(causes.length < all.length ? [unchecked("A node reports conditions that this release does not know.")] : [])
  ]
  return {
    conditions: [...causes.filter(isCondition).map((cause) => conditionOf(reasonOf(cause))), ...gaps],
    notes: notes.sort((a, b) => byConcern(a.reason.state, b.reason.state))
  }
})
