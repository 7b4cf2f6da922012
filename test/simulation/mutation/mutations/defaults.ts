/** Mutations that give topics too few replicas, or that store writes which cannot commit. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const ofMajority = mutationsOf("38")
const ofDefaults = mutationsOf("defaults")

const LEADER = "core/src/replication/Leader.ts"
const EXITED = "three replicas reject writes as soon as two of them have exited"
const LAGGED = "two replicas reject writes once the follower has lagged for too long"
const GROWN = "a grown cluster gives topics three replicas, and stores no default"

export const DEFAULT_MUTATIONS: ReadonlyArray<Mutation> = [
  ofMajority(
    "a fenced follower counts toward the majority for an append",
    LEADER,
    " || fenced?.has(follower.replica.node) === true",
    "",
    "two replicas reject writes while one of them is fenced"
  ),
  ofMajority(
    "an exited follower counts toward the majority for an append",
    LEADER,
    "follower.hasExited || ",
    "",
    EXITED
  ),
  ofMajority("a lagging follower counts toward the majority for an append", LEADER, "follower.lags || ", "", LAGGED),
  ofMajority(
    "an append needs every replica",
    LEADER,
    "available < majorityOf(this.#counted.length)",
    "available < this.#counted.length",
    EXITED
  ),
  ofMajority(
    "an isolated leader without a majority keeps its clients",
    "server/src/replication/PartitionReplica.ts",
    ' || (reason === "no-majority" && this.isIsolated)',
    "",
    EXITED
  ),
  ofMajority(
    "an append is stored after its request has timed out",
    "server/src/replication/Appender.ts",
    "append.waiter.hasTimedOut === true",
    "false",
    "a paused append is dropped if its request times out"
  ),
  ofDefaults(
    "a new cluster records no default",
    "core/src/metadata/WantedReplicas.ts",
    "voters >= SAFE_REPLICAS",
    "voters > SAFE_REPLICAS",
    "a new cluster of three nodes gives topics three replicas"
  ),
  ofDefaults(
    "the default ignores the nodes that have joined",
    "core/src/metadata/WantedReplicas.ts",
    "Math.min(nodes.length, SAFE_REPLICAS)",
    "1",
    GROWN
  ),
  ofDefaults(
    "every registration records the default",
    "core/src/metadata/WantedReplicas.ts",
    "image.brokers.size === 0 && ",
    "",
    GROWN
  ),
  ofDefaults(
    "a controller that has not replayed its log takes the cluster for a new one",
    "server/src/metadata/Forwarder.ts",
    "!this.#log.leadsAndCommittedBelow(image.offset) || ",
    "",
    GROWN
  )
]
