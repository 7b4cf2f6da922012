/**
 * Handles client requests to change the voters of the metadata log. The desired membership is stored in the metadata,
 * and the leader of the log carries it out (`core/node/VoterPlan`). The response waits until the voters have changed.
 */
import { type Standing, standingCommand } from "@chronik-effect/core/metadata/Standing.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Configuration, Member } from "@chronik-effect/core/raft/Entry.ts"
import { Effect, Schedule } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"
import { refusalOf } from "./TopicCreation.ts"

export interface VoterAnswer {
  readonly throttleTimeMs: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

export const told = (errorCode: number, errorMessage: string | null): VoterAnswer => ({
  throttleTimeMs: 0,
  errorCode,
  errorMessage
})

/** Formats a member as Kafka does. */
const keyOf = ({ node, directoryId }: Member): string => `ReplicaKey(id=${node}, directoryId=${directoryId})`

export const voterIn = (
  voter: Member,
  voters: ReadonlyArray<Member>
): { readonly voter: string; readonly set: string } => ({
  voter: keyOf(voter),
  set: `the set of voters [${voters.map(keyOf).join(", ")}]`
})

/** Returns the error for a request that names another cluster, or undefined if it names this cluster or none. */
export const otherCluster = (asked: string | null, clusterId: string): VoterAnswer | undefined =>
  asked === null || asked === clusterId
    ? undefined
    : told(
        ErrorCode.INCONSISTENT_CLUSTER_ID,
        `The given id "${asked.slice(0, ID_SHOWN_MAX)}" doesn't match the cluster id "${clusterId}"`
      )

const ID_SHOWN_MAX = 100

/** The polling interval. These requests are rare, and no event signals that a voter change is committed. */
const LOOK_MS = 20

export const changeStanding = (
  store: MetadataStore["Service"],
  node: number,
  standing: Standing,
  timeoutMs: number,
  isDone: (configuration: Configuration) => boolean
): Effect.Effect<VoterAnswer> => {
  const { shared } = store
  if (shared === undefined) {
    return Effect.succeed(told(ErrorCode.INVALID_REQUEST, "This node is not part of a cluster: start it with --peer."))
  }
  return store.propose(standingCommand(node, standing), timeoutMs).pipe(
    Effect.andThen(
      Effect.sync(() => isDone(shared.log.configuration())).pipe(
        Effect.repeat({ until: (done) => done, schedule: Schedule.spaced(LOOK_MS) }),
        Effect.as(told(ErrorCode.NONE, null)),
        Effect.timeoutOrElse({
          duration: timeoutMs,
          orElse: () =>
            Effect.succeed(
              told(
                ErrorCode.REQUEST_TIMED_OUT,
                `The voters have not changed after ${timeoutMs} ms. They will change when node ${node} and a ` +
                  "majority of the other voters are up."
              )
            )
        })
      )
    ),
    Effect.catchTag("MetadataError", (error) => {
      const { errorCode, message } = refusalOf(error)
      return Effect.succeed(told(errorCode, message))
    })
  )
}
