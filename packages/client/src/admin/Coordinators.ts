/**
 * Finds out whether a list of groups or transactions is incomplete. Each broker lists only what it coordinates, so a
 * list lacks a coordinator partition that is moving, or has no leader.
 */
import { type Coverage, Covered, judgeCoverage } from "@chronik-effect/core/coordinator/Coverage.ts"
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

/** The responses of all brokers to one list request. */
export type Parts = ReadonlyArray<{ readonly coverage: Coverage }>

const verdictOn = (parts: Parts) => judgeCoverage(parts.map(({ coverage }) => coverage))

/** The check for `KafkaClient.atEach`. The requests must set `includeCoverage`. */
export const unlessMoved =
  (listed: Listed) =>
  (parts: Parts): ClientError | undefined =>
    verdictOn(parts) === "moved"
      ? brokerError(ErrorCode.NOT_COORDINATOR, `Listing ${listed}`, "the coordinators keep changing")
      : undefined

export type CoordinatorFindings = ReadonlyArray<Finding<CoordinatorReason>>

export interface ListRead {
  /** Without them, and with Apache Kafka, the answer comes from a later read of the metadata. */
  readonly parts?: Parts
  /** Whether the client is known to have the permission to describe the coordinators' topic. */
  readonly seesTopic?: boolean
}

function leaderless(
  client: KafkaClient,
  topic: string,
  { parts = [], seesTopic }: ListRead
): Effect.Effect<ReadonlyArray<number>, ClientError> {
  if (verdictOn(parts) !== "unknown") {
    const lacksLeader = (at: number): boolean => parts.every(({ coverage }) => coverage[at] === Covered.NO_LEADER)
    return Effect.succeed([...parts[0]!.coverage.keys()].filter(lacksLeader))
  }
  // A broker logs a denial if the request names a forbidden topic.
  return Effect.map(
    client.retry(() => client.metadata(seesTopic ? [topic] : null)),
    ({ topics }) =>
      (topics.find(({ name }) => name === topic)?.partitions ?? []).flatMap(({ leaderId, partitionIndex }) =>
        leaderId < 0 ? partitionIndex : []
      )
  )
}

/** Returns a finding if a list may lack entries, because a coordinator partition has no leader. */
export function coordinatorFindings(
  client: KafkaClient,
  listed: Listed,
  read: ListRead = {}
): Effect.Effect<CoordinatorFindings, ClientError> {
  const topic = TOPICS[listed]
  return Effect.map(leaderless(client, topic, read), (partitions) =>
    partitions.length === 0
      ? []
      : [findingOf("unknown", SENTENCES, { _tag: "coordinator-unavailable", listed, topic, partitions })]
  )
}
