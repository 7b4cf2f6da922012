/** Mutations of replica set changes (rule 36), cancellation, placement and the reset of a lost partition. */
import type { Mutation } from "../Mutation.ts"
import { NO_FAULTS, QUICK } from "./settings.ts"

const CORE = "packages/core/src"

const LAGGING = [
  ...QUICK,
  ...NO_FAULTS,
  "voters=3",
  "lagsInMove=true",
  "membershipEveryMs=0",
  "reassignEveryMs=0",
  "topicChangeEveryMs=0",
  "uncleanElections=false",
  "minInSync=1",
  "safetyMs=1500"
]

const NO_ANNOUNCEMENT = {
  rule: "rule 36",
  what: "A replica is removed on the confirmation of the old set alone.",
  file: `${CORE}/controller/ReassignmentPlan.ts`,
  find: "if (countedReplicas(partition).length % 2 === 0) return undefined",
  replace: `if (countedReplicas(partition).length % 2 === 0 || step._tag === "Remove") return undefined`,
  seedsMax: 30,
  sets: LAGGING
}

const once = (mutation: Omit<Mutation, "seedsMax" | "sets">): Mutation => ({ ...mutation, seedsMax: 1, sets: [] })

export const REASSIGNMENT_MUTATIONS: ReadonlyArray<Mutation> = [
  { name: "moves: a removal is not announced", ...NO_ANNOUNCEMENT },
  {
    name: "moves: the leader ignores the joint quorum",
    rule: "rule 36",
    what: "The leader commits and confirms by the old set while a change is announced.",
    file: `${CORE}/replication/Leader.ts`,
    find: "if (pending === undefined) return held",
    replace: "if (pending !== -1) return held",
    seedsMax: 30,
    sets: LAGGING
  },
  once({
    name: "moves: an announcement is never withdrawn",
    rule: "rule 36",
    what: "The joint quorum stays in effect after a replica of the new set has failed.",
    file: `${CORE}/controller/Reassignment.ts`,
    find: ": { pending: NO_NODE }",
    replace: ": undefined",
    scenario: "controller/joint-quorum"
  }),
  once({
    name: "moves: only the controller knows that a set is settled",
    rule: "rule 36",
    what: "A new controller cannot elect the survivor of two replicas during a move.",
    file: `${CORE}/metadata/ReassignmentState.ts`,
    find: "move?.confirmed ?? target.length === 0",
    replace: "move === undefined && target.length === 0",
    scenario: "controller/joint-quorum"
  }),
  once({
    name: "moves: a cancellation keeps the replicas that are counted",
    rule: "KIP-455",
    what: "The original replicas are not restored.",
    file: `${CORE}/controller/ReassignmentPlan.ts`,
    find: "if (originalOf(partition).length > 0) return originalOf(partition)",
    replace: "",
    scenario: "controller/cancel"
  })
]

export const SERVER_REASSIGNMENT_MUTATIONS: ReadonlyArray<Mutation> = [
  { name: "a replica is removed before the remaining ones have its records", ...NO_ANNOUNCEMENT },
  once({
    name: "topics that are decided together start on one node",
    rule: "placement",
    what: "Placement ignores the creations in flight.",
    file: "packages/server/src/metadata/TopicCreation.ts",
    find: " + store.partitionsInFlight()",
    replace: "",
    scene: "partitions that are created at the same time are spread over the nodes"
  }),
  once({
    name: "a topic is placed with stale metadata",
    rule: "24",
    what: "The controller accepts a decision from any image.",
    file: "packages/server/src/metadata/Forwarder.ts",
    find: " && this.#log.leadsAndCommittedBelow(offset)",
    replace: "",
    scene: "a topic's creation waits for current metadata and for its leaders"
  }),
  once({
    name: "a creation does not wait for the other leaders",
    rule: "24",
    what: "One leader's notification counts for all.",
    file: "packages/core/src/node/TopicWatch.ts",
    find: "this.#started.get(topicId)?.has(node) === true",
    replace: "this.#started.has(topicId)",
    scene: "a topic's creation waits for current metadata and for its leaders"
  }),
  once({
    name: "a deletion does not wait for the replicas",
    rule: "24",
    what: "The response is sent when one node has applied the deletion.",
    file: "packages/server/src/handlers/topics/20_DeleteTopics.ts",
    find: "replication === undefined || deleted.length === 0",
    replace: "replication === undefined || deleted.length >= 0",
    scene: "a lagging leader acknowledges no write after its topic's deletion"
  }),
  once({
    name: "a deletion skips every fenced node",
    rule: "24",
    what: "A fenced node is assumed to know that it is fenced.",
    file: "packages/core/src/node/TopicWatch.ts",
    find: " || leader < 0 || leader === node",
    replace: "",
    scene: "a fenced leader acknowledges no write after its topic's deletion"
  }),
  once({
    name: "a creation conflicts with itself",
    rule: "24",
    what: "The second attempt does not recognize the topic of the first.",
    file: "packages/server/src/handlers/topics/19_CreateTopics.ts",
    find: "topic === undefined ? decision : Result.succeed(topic)",
    replace: "decision",
    scene: "a topic's creation that is forwarded twice is applied once"
  }),
  once({
    name: "a partition is reset while its replica may return",
    rule: "reset",
    what: "A node that is merely down counts as removed.",
    file: `${CORE}/metadata/PartitionReset.ts`,
    find: "(broker.fenced && isLeaving(image, node))",
    replace: "broker.fenced",
    scene: "a partition whose disk is lost is reset on request"
  })
]
