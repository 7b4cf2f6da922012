/**
 * Finds out whether a list of groups or transactions is incomplete. Each broker lists only what it coordinates, so a
 * list lacks a coordinator partition that is moving, or has no leader.
 */
import { type Coverage, judgeCoverage } from "@chronik-effect/core/coordinator/Coverage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const TOPICS = { groups: "__consumer_offsets", transactions: "__transaction_state" } as const

type Listed = keyof typeof TOPICS

export type CoordinatorReason = {
  readonly _tag: "coordinator-unavailable"
  readonly listed: Listed
  readonly topic: string
  readonly partitions: ReadonlyArray<number>
}

const SENTENCES: Sentences<CoordinatorReason> = {
  "coordinator-unavailable": ({ listed, topic, partitions }) =>
    `The list may lack ${listed}, because ${topic} has ${plural(partitions.length, "partition")} without a leader. ` +
    "Check the cluster's status."
}

type Parts = ReadonlyArray<{ readonly coverage: Coverage }>

const verdictOn = (parts: Parts) => judgeCoverage(parts.map(({ coverage }) => coverage))

/** The check for `KafkaClient.atEach`. The requests must set `includeCoverage`. */
export const unlessMoved =
  (listed: Listed) =>
  (parts: Parts): ClientError | undefined =>
    verdictOn(parts) === "moved"
      ? brokerError(ErrorCode.NOT_COORDINATOR, `Listing ${listed}`, "the coordinators keep changing")
      : undefined

/** Returns an error if the nodes say that a coordinator partition has no leader. */
export const missingLeader = (listed: Listed, parts: Parts): ClientError | undefined =>
  verdictOn(parts) === "lacks-leader"
    ? brokerError(
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        `Listing ${listed}`,
        `a partition of ${TOPICS[listed]} has no leader`
      )
    : undefined

type Findings = Effect.Effect<ReadonlyArray<Finding<CoordinatorReason>>, ClientError>

const findingsAmong = (client: KafkaClient, listed: Listed, names: ReadonlyArray<string> | null): Findings =>
  Effect.map(
    client.retry(() => client.metadata(names)),
    ({ topics }) => {
      const topic = TOPICS[listed]
      const all = topics.find(({ name }) => name === topic)?.partitions ?? []
      const partitions = all.filter(({ leaderId }) => leaderId < 0).map(({ partitionIndex }) => partitionIndex)
      if (partitions.length === 0) return []
      return [findingOf("unknown", SENTENCES, { _tag: "coordinator-unavailable", listed, topic, partitions })]
    }
  )

/** For a client that may describe the coordinators' topic. */
export const coordinatorFindings = (client: KafkaClient, listed: Listed): Findings =>
  findingsAmong(client, listed, [TOPICS[listed]])

/** For any client. It asks for all topics, because a broker logs a denial if the request names a forbidden one. */
export const visibleCoordinatorFindings = (client: KafkaClient, listed: Listed): Findings =>
  findingsAmong(client, listed, null)
