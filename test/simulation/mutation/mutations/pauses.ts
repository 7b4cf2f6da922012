/** Mutations of the rules that tell a slow node from a failed one. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const inScene = mutationsByScene("pauses")
const shortPause = inScene("a pause of the controller just below the session timeout moves no partition")
const afterController = inScene(
  "a false alarm about the controller lengthens all timeouts, but no failover after a crash"
)
const afterNode = inScene("a false alarm about a node lengthens all timeouts, but no failover after a crash")
const ownStall = inScene("the controller does not count its own stall")
const noHeartbeats = inScene("other traffic stands in for heartbeats, but not forever")

const CONTROLLER = "server/src/cluster/Controller.ts"
const SETTINGS = "server/src/cluster/ControllerSettings.ts"
const LIVENESS = "core/src/controller/Liveness.ts"
const EXTENSION = "core/src/controller/TimeoutExtension.ts"
const RAFT = "core/src/raft/Raft.ts"
const PATIENCE = "core/src/raft/Patience.ts"

export const PAUSE_MUTATIONS: ReadonlyArray<Mutation> = [
  shortPause(
    "a replaced controller loses its session",
    CONTROLLER,
    "driver.controller.replaced(host.nowMs(), node)",
    "driver.disconnected(node)"
  ),
  inScene("a pause of a node just below the session timeout moves no partition")(
    "the time before a pause counts as silence",
    SETTINGS,
    "sessionMs + heartbeatMs",
    "sessionMs"
  ),
  inScene("the controller is replaced after one session timeout if it freezes")(
    "a replaced controller gets a second session",
    LIVENESS,
    "session.timer = this.#timerFrom(silentSinceMs)",
    ""
  ),
  afterController(
    "a silent controller is replaced only when all sessions have expired",
    SETTINGS,
    "sessionMs / 2",
    "sessionMs * 1.1"
  ),
  afterController(
    "a replaced controller is never a false alarm",
    LIVENESS,
    "session.heartbeatDueMs = silentSinceMs",
    ""
  ),
  afterController("the voters are patient with a crashed controller", RAFT, "this.#p.patience.end(node)", ""),
  afterNode(
    "a false alarm does not lengthen the sessions",
    "core/src/controller/ControllerContext.ts",
    " + this.extension.ms",
    ""
  ),
  afterNode("a false alarm does not lengthen the election timeout", PATIENCE, " + extensionMs", ""),
  afterNode(
    "a false alarm does not lengthen the contact with the controller",
    "core/src/node/ControllerContact.ts",
    " + this.#extensionMs",
    ""
  ),
  afterNode(
    "a false alarm does not lengthen the timeout of connections",
    "server/src/Cluster.ts",
    " + extension.ms",
    ""
  ),
  inScene("followers do not count their own stall")(
    "a follower blames the leader for its own stall",
    PATIENCE,
    "timer.postpone(stalledMs)",
    "{}"
  ),
  ownStall(
    "the controller blames the nodes for its own stall",
    LIVENESS,
    "timer.postpone(pausedMs - heartbeatMs)",
    "{}"
  ),
  ownStall("check-quorum has no patience", RAFT, "p.nowMs < p.patience.untilMs(peer.member.node)", "false"),
  inScene("false alarms lengthen a session only up to a limit")(
    "timeouts grow without a limit",
    EXTENSION,
    "Math.min(extensionMs, this.#options.extensionMsMax)",
    "extensionMs"
  ),
  inScene("a long outage is not a false alarm")(
    "every outage lengthens the timeouts",
    EXTENSION,
    " && lateMs < sessionMs + extensionMsMax",
    ""
  ),
  inScene("the session timeout recovers after a false alarm")(
    "timeouts never recover",
    EXTENSION,
    "halfMs > suspectMs ? halfMs : 0",
    "this.#ms"
  ),
  noHeartbeats("only heartbeats are signs of life", LIVENESS, ".heard(atMs, this.#work.sessionMs)", ""),
  noHeartbeats(
    "traffic keeps a hung node alive",
    "core/src/base/SilenceTimer.ts",
    "Math.min(heardMs + timeoutMs, this.#limitMs)",
    "heardMs + timeoutMs"
  ),
  inScene("other traffic stands in for Raft messages, but not forever")(
    "only Raft messages are signs of life",
    PATIENCE,
    "?.heard(atMs, this.#timeoutMs)",
    ""
  )
]
