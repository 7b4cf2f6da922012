/**
 * ElectLeaders (key 43): let the preferred replica of partitions lead, or any replica.
 *
 * Versions: 0 preferred only; 1 election type and top-level error; 2 flexible. Null asks for all partitions: then those that
 * need no election are left out, and their topics stand there with empty lists, as with Kafka.
 *
 * The controller hands the leadership over, or gives a partition without a leader to the best replica that lives, whatever
 * `unclean.leader.election.enable` says. The answer waits until that one leads, at most for the request's timeout. A node on its own
 * leads whatever it holds: ELECTION_NOT_NEEDED. The types of `ResetElection` reset the named partitions instead.
 * @see KIP-183, KIP-460
 */
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ElectLeadersApi,
  type ElectLeadersRequest,
  type ElectLeadersResponse
} from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { ResetElection } from "@chronik-effect/core/protocol/ResetElection.ts"
import { Effect } from "effect"
import { ControllerOrders, ORDERS_AT_ONCE } from "../metadata/ControllerOrders.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { resetPartition } from "../metadata/PartitionResets.ts"
import type { Handler } from "./Handler.ts"

type TopicResult = ElectLeadersResponse["replicaElectionResults"][number]
type PartitionResult = TopicResult["partitionResult"][number]

const PREFERRED = 0
const UNCLEAN = 1

const isReset = (type: number): boolean => type === ResetElection.PLAN || type === ResetElection.EXECUTE

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const orders = yield* Effect.serviceOption(ControllerOrders)
  const elect = (topic: string, partition: number, electionType: number, timeoutMs: number) =>
    Effect.suspend(() => {
      if (isReset(electionType)) {
        const reset = resetPartition(store, topic, partition, electionType === ResetElection.EXECUTE)
        return Effect.map(reset, ({ errorCode, message }) => result(partition, errorCode as ErrorCode, message))
      }
      const judged = judge(store.image(), topic, partition, electionType)
      const isWanted =
        judged.errorCode === ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE ||
        judged.errorCode === ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE
      if (!isWanted || orders._tag === "None") return Effect.succeed(judged)
      const election = electionType === PREFERRED ? HAND_OVER : WITHOUT_QUORUM
      return carryOut(store, orders.value, election, topic, partition, timeoutMs)
    })
  const handler: Handler<ElectLeadersRequest, ElectLeadersResponse> = {
    api: ElectLeadersApi,
    handle: ({ electionType, topicPartitions, timeoutMs }) =>
      Effect.gen(function* () {
        const isKnown = isReset(electionType) ? topicPartitions !== null : [PREFERRED, UNCLEAN].includes(electionType)
        if (!isKnown) return unknownType(electionType, topicPartitions)
        const asked = topicPartitions ?? everything(store.image())
        const replicaElectionResults = yield* Effect.forEach(asked, ({ topic, partitions }) =>
          Effect.map(
            Effect.forEach(partitions, (partition) => elect(topic, partition, electionType, timeoutMs), {
              concurrency: ORDERS_AT_ONCE
            }),
            (results) => ({
              topic,
              partitionResult:
                topicPartitions === null
                  ? results.filter(({ errorCode }) => errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
                  : results
            })
          )
        )
        return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, replicaElectionResults }
      })
  }
  return handler
})

const everything = (image: MetadataImage): NonNullable<ElectLeadersRequest["topicPartitions"]> =>
  Array.from(image.topics(), ({ name, partitions }) => ({
    topic: name,
    partitions: partitions.map(({ partition }) => partition)
  }))

/** What the controller is asked for, and when it has been done. */
interface Election {
  readonly order: "ElectPreferred" | "ElectUnclean"
  readonly isDone: (partition: PartitionImage) => boolean
  readonly refused: string
  readonly late: string
}

const HAND_OVER: Election = {
  order: "ElectPreferred",
  isDone: ({ leader, replicas }) => leader === replicas[0],
  refused: "The preferred replica cannot take over now: it is gone, or behind.",
  late: "The preferred replica has not taken over yet."
}

const WITHOUT_QUORUM: Election = {
  order: "ElectUnclean",
  isDone: ({ leader }) => leader !== -1,
  refused: "No replica can take over now: start a node that has one on its disk.",
  late: "No replica has taken over yet."
}

const carryOut = Effect.fnUntraced(function* (
  store: MetadataStore["Service"],
  { order }: ControllerOrders["Service"],
  election: Election,
  topic: string,
  partition: number,
  timeoutMs: number
) {
  const { topicId } = store.image().topic(topic)!
  const errorCode = yield* order({ _tag: election.order, topicId, partition })
  if (errorCode === ErrorCode.ELECTION_NOT_NEEDED)
    return result(partition, errorCode, "Its leader was elected meanwhile.")
  if (errorCode !== ErrorCode.NONE) return result(partition, errorCode, election.refused)
  const done = yield* Effect.timeoutOption(elected(store, election, topicId, partition), timeoutMs)
  return done._tag === "Some"
    ? result(partition, ErrorCode.NONE, null)
    : result(partition, ErrorCode.REQUEST_TIMED_OUT, election.late)
})

const elected = (
  store: MetadataStore["Service"],
  { isDone }: Election,
  topicId: string,
  partition: number
): Effect.Effect<void> =>
  Effect.callback((resume) => {
    let unsubscribe = () => {}
    const look = () => {
      const found = store.image().topicById(topicId)?.partitions[partition]
      // A topic that is gone needs no leader.
      if (found !== undefined && !isDone(found)) return
      unsubscribe()
      resume(Effect.void)
    }
    unsubscribe = store.subscribe(look)
    look()
    return Effect.sync(unsubscribe)
  })

const unknownType = (electionType: number, asked: ElectLeadersRequest["topicPartitions"]) => ({
  throttleTimeMs: 0,
  errorCode: ErrorCode.INVALID_REQUEST,
  replicaElectionResults: (asked ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) =>
      result(
        partitionId,
        ErrorCode.INVALID_REQUEST,
        `There is no election type ${electionType}: 0 is preferred, 1 unclean.`
      )
    )
  }))
})

const judge = (image: MetadataImage, topic: string, partitionId: number, electionType: number): PartitionResult => {
  const found = image.topic(topic)
  if (found === undefined) {
    return result(partitionId, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `There is no topic '${topic}'.`)
  }
  const partition = found.partitions[partitionId]
  if (partition === undefined) {
    const message = `The topic '${topic}' has no partition ${partitionId}.`
    return result(partitionId, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
  }
  return electionType === PREFERRED ? preferred(partition) : unclean(partition)
}

const preferred = ({ partition, leader, replicas }: PartitionImage): PartitionResult =>
  leader === replicas[0]
    ? result(partition, ErrorCode.ELECTION_NOT_NEEDED, "The preferred replica leads already.")
    : result(
        partition,
        ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
        `The preferred replica ${replicas[0]} cannot be made leader by this node.`
      )

const unclean = ({ partition, leader }: PartitionImage): PartitionResult =>
  leader === -1
    ? result(partition, ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "No replica can be made leader by this node.")
    : result(partition, ErrorCode.ELECTION_NOT_NEEDED, "The partition has a leader.")

const result = (partitionId: number, errorCode: ErrorCode, errorMessage: string | null): PartitionResult => ({
  partitionId,
  errorCode,
  errorMessage
})
