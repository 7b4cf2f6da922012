/** A response that is missing or incomplete never lets a job expire. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { type DeliveryState, encodeDeliveryState, stateStartingAt } from "@chronik-effect/core/share/DeliveryState.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import type { ShareServices } from "../../src/share/ShareServices.ts"
import { listShareGroups, unfinishedJobs } from "../../src/share/UnfinishedJobs.ts"
import type { Holds } from "../../src/storage/cleaning/Holds.ts"
import { MemoryNode, withGroups } from "../coordinator/GroupHarness.ts"
import { creation, topicId } from "../metadata/MetadataHarness.ts"

const JOBS = { topicId: topicId(1), partition: 0 }

function nodeWithJobs(): MemoryNode {
  const node = new MemoryNode()
  node.apply({ ...creation("jobs", 1), configs: [["retention.unfinished", "keep"]] })
  node.createTopic(OFFSETS_TOPIC, topicId(2), 1)
  return node
}

const replyWith = (state: DeliveryState): ShareReply => ({
  errorCode: ErrorCode.NONE,
  partitions: [{ ...JOBS, errorCode: ErrorCode.NONE, leaderEpoch: 0, state: encodeDeliveryState(state) }]
})

/** Returns the hold on the jobs, if the coordinator lists these groups and gives these replies about them. */
function holdWith(replies: Readonly<Record<string, ShareReply>>): Effect.Effect<ReturnType<Holds>> {
  const services: Pick<ShareServices, "metadata" | "call" | "callCoordinator"> = {
    metadata: nodeWithJobs().metadata(),
    call: () => Effect.succeed({ errorCode: ErrorCode.NONE, partitions: [], groupIds: Object.keys(replies) }),
    callCoordinator: ({ groupId }) => Effect.succeed(replies[groupId]!)
  }
  const store = { identity: JOBS } as Parameters<Holds>[0]
  return Effect.map(unfinishedJobs(services as ShareServices)(), (holds) => holds(store, 0))
}

it.effect("keeps the original of a dead letter that the broker has yet to write", () =>
  Effect.gen(function* () {
    const deadLetters = [{ firstOffset: 3, lastOffset: 4, deliveryCount: 1, cause: "rejected" }] as const
    const hold = yield* holdWith({ workers: replyWith({ ...stateStartingAt(9), deadLetters }) })
    expect(hold).toMatchObject({ offset: 3, group: "workers" })
  })
)

it.effect("keeps every job if a listed group cannot be read, although another group has finished them", () =>
  Effect.gen(function* () {
    const unknown = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, partitions: [] }
    const hold = yield* holdWith({ fast: replyWith(stateStartingAt(9)), unknown })
    expect(hold).toMatchObject({ offset: 0, group: "unknown", areOffsetsKnown: false })
  })
)

it.effect("a coordinator that is still loading does not claim to have no groups", () => {
  const node = nodeWithJobs()
  const log = Object.assign(node.hosted.get(OFFSETS_TOPIC)![0]!, { leads: true, isEpochCommitted: false })
  const services = { metadata: node.metadata(), partitions: { servingById: () => log } } as unknown as ShareServices
  return withGroups(node, (_, coordinator) =>
    Effect.gen(function* () {
      const reply = yield* listShareGroups(services, coordinator, [0])
      expect(reply).toEqual({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, partitions: [] })
    })
  )
})
