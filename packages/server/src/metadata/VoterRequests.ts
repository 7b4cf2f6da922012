/**
 * Handles client requests to change the voters of the metadata log. A request stores the desired membership in the
 * metadata, and the log's leader then changes the voters to match (`core/node/VoterPlan`). The response waits until the
 * voters have changed.
 */
import { type DesiredMembership, membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Configuration, Member } from "@chronik-effect/core/raft/Entry.ts"
import { Effect, Schedule } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"
import { rejectionOf } from "./TopicCreation.ts"

export interface VoterResponse {
  readonly throttleTimeMs: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const voterResponse = (errorCode: number, errorMessage: string | null): VoterResponse => ({
  throttleTimeMs: 0,
  errorCode,
  errorMessage
})

/** Formats a member as Kafka does. */
const keyOf = ({ node, directoryId }: Member): string => `ReplicaKey(id=${node}, directoryId=${directoryId})`

export const formatVoterAndSet = (
  voter: Member,
  voters: ReadonlyArray<Member>
): { readonly voter: string; readonly set: string } => ({
  voter: keyOf(voter),
  set: `the set of voters [${voters.map(keyOf).join(", ")}]`
})

/** Returns the error for a request that names another cluster, or undefined if it names this cluster or none. */
export const checkClusterId = (requested: string | null, clusterId: string): VoterResponse | undefined =>
  requested === null || requested === clusterId
    ? undefined
    : voterResponse(
        ErrorCode.INCONSISTENT_CLUSTER_ID,
        `The given id "${requested.slice(0, ID_SHOWN_MAX)}" doesn't match the cluster id "${clusterId}"`
      )

const ID_SHOWN_MAX = 100

/** The polling interval. These requests are rare, and no event signals that a voter change is committed. */
const POLL_MS = 20

export const changeDesiredMembership = (
  store: MetadataStore["Service"],
  node: number,
  desired: DesiredMembership,
  timeoutMs: number,
  isDone: (configuration: Configuration) => boolean
): Effect.Effect<VoterResponse> => {
  const { shared } = store
  if (shared === undefined) {
    return Effect.succeed(
      voterResponse(ErrorCode.INVALID_REQUEST, "This node is not part of a cluster: start it with --peer.")
    )
  }
  return store.propose(membershipCommand(node, desired), timeoutMs).pipe(
    Effect.andThen(
      Effect.sync(() => isDone(shared.log.configuration())).pipe(
        Effect.repeat({ until: (done) => done, schedule: Schedule.spaced(POLL_MS) }),
        Effect.as(voterResponse(ErrorCode.NONE, null)),
        Effect.timeoutOrElse({
          duration: timeoutMs,
          orElse: () =>
            Effect.succeed(
              voterResponse(
                ErrorCode.REQUEST_TIMED_OUT,
                `The voters have not changed after ${timeoutMs} ms. They will change when node ${node} and a ` +
                  "majority of the other voters are up."
              )
            )
        })
      )
    ),
    Effect.catchTag("MetadataError", (error) => {
      const { errorCode, message } = rejectionOf(error)
      return Effect.succeed(voterResponse(errorCode, message))
    })
  )
}
