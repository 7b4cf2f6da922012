/** Mutations in the handling of slow disks, pauses and a failing controller. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const inScene = mutationsByScene("slow hosts")
const allSlow = inScene("writes resume after the controller fails on slow disks")
const slowVoter = inScene("a fast candidate waits for a slow voter")
const pausedLeader = inScene("a paused leader keeps its partitions within the session timeout")
const pausedController = inScene("a paused controller keeps its partitions within the session timeout")
const failing = mutationsByScene("controller defects")(
  "partitions keep serving while every controller fails in heartbeat"
)

const PARTICIPANT = "core/src/raft/Participant.ts"
const STANDBY = "core/src/node/ControllerStandby.ts"

export const SLOW_HOST_MUTATIONS: ReadonlyArray<Mutation> = [
  allSlow(
    "the election timer runs while the vote is written",
    PARTICIPANT,
    " && this.persistence.hardStateDurable",
    ""
  ),
  allSlow(
    "the election timeout includes the write of the vote",
    "core/src/raft/Raft.ts",
    "p.resumeElectionTimer()",
    "{}"
  ),
  inScene("a node with a short session registers on slow disks")(
    "a node is fenced while it stores its registration",
    "core/src/controller/Liveness.ts",
    "hasJustRegistered ? options.firstHeartbeatMs : 0",
    "0"
  ),
  allSlow(
    "a metadata write never gets more time",
    "server/src/metadata/MetadataStore.ts",
    "timeout.expired(timeoutMs)",
    "{}"
  ),
  inScene("a transaction ends on slow disks")(
    "a request to a peer never gets more time",
    "server/src/actor/GrowingTimeout.ts",
    "this.expired(duration)",
    ""
  ),
  slowVoter("a candidate never backs off", "core/src/raft/Election.ts", "p.failedElections++", "{}"),
  pausedLeader(
    "a silent peer is down after a fixed time",
    "server/src/peer/PeerLink.ts",
    "Math.max(SILENCE_MS_MIN, this.#parts.sessionMs())",
    "SILENCE_MS_MIN"
  ),
  pausedLeader(
    "a silent peer's connection is closed after a fixed time",
    "server/src/peer/PeerLinks.ts",
    "Math.max(SILENCE_MS, this.#sessionMs())",
    "SILENCE_MS"
  ),
  pausedController(
    "the election timeout ignores the session timeout",
    "server/src/cluster/ControllerSettings.ts",
    "sessionMs / 2",
    "1_000"
  ),
  failing(
    "a defect in the controller stops its node",
    "server/src/cluster/Controller.ts",
    "if (this.#isController) return this.#suspend()",
    ""
  ),
  failing("a failed controller is retried without backoff", STANDBY, "RETRY_MS * 2 ** this.#failures", "RETRY_MS"),
  failing(
    "no heartbeat is confirmed while the controller is down",
    STANDBY,
    'return { _tag: "Accepted", fenced: broker.fenced, mayStop: false }',
    "return NOT_CONTROLLER"
  )
]

const SLOW = ["slowFsyncMs=2000", "voters=3", "observers=0", "replicationFactor=3"]

/** Mutations of the state machines that a text scenario or random seeds with slow disks must detect. */
export const SLOW_DISK_MUTATIONS: ReadonlyArray<Mutation> = [
  defineMutation(
    "a voter that is writing its vote grants pre-votes",
    "slow hosts",
    "core/src/raft/Election.ts",
    "  if (!p.persistence.hardStateDurable) {\n",
    "  if (false) {\n",
    { scenario: "raft/slow-voter", seedsMax: 1 }
  ),
  defineMutation(
    "a leader has no time to regain its quorum",
    "rule 15",
    "core/src/controller/Elections.ts",
    "mayBePaused || ",
    "",
    { scenario: "controller/quorum", seedsMax: 1 }
  ),
  defineMutation(
    "an election never waits for a slow target",
    "slow hosts",
    "core/src/controller/Elections.ts",
    "else this.#slowTargets.set(tracked, target)",
    "",
    { sets: [...SLOW, "slowsAllDisks=false"], seedsMax: 100 }
  ),
  defineMutation(
    "a candidate gives up before its vote is durable",
    "slow hosts",
    PARTICIPANT,
    " && this.persistence.hardStateDurable",
    "",
    { sets: [...SLOW, "slowsAllDisks=true", "faultEveryMs=300", "crashWeight=1"], seedsMax: 100 }
  )
]
