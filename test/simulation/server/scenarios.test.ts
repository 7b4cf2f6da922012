/**
 * Runs the scenarios: the few steps that reproduce a bug which the simulator found in the server, or which no seed
 * would hit.
 */
import { expect, it } from "vitest"
import { isShortRun } from "../../support/ShortRun.ts"
import { Trace } from "../kernel/Trace.ts"
import { SCENES } from "./scenes/all.ts"
import { playScene } from "./scenes/Scene.ts"

const LINES = 60
/** The short run skips these. Each has a cheaper variant that always runs. */
const COSTLY_VARIANTS = [
  "reassignments from two nodes share the receiver's throttle",
  "a coordinator that was paused returns no stale offsets",
  "writes to two replicas resume soon after the leader returns with an empty disk",
  "three full disks are freed by DeleteRecords",
  "a node whose removal is hidden by a snapshot resets its log",
  "a replica on a new disk copies only the local part, and continues the tier",
  "a start after a stop finds missing and short files",
  "an exception during an append fails that replica only",
  "an exception during a message fails that replica only",
  "an exception during a timer fails that replica only",
  "a damaged node is not rebuilt while another replica is down",
  "a node is rebuilt after its log is cut short",
  "a share leader that was isolated delivers no finished record",
  "an acknowledgement moves on from an isolated coordinator",
  "an emptied node has caught up only when its copy counts",
  "a cluster forms on slow disks",
  "a paused controller keeps its partitions within the session timeout",
  "partitions keep serving while every controller fails in activate",
  "partitions keep serving while every controller fails in heartbeat",
  "an archiver that is deposed while it reads the journal starts no timeline",
  "the archive follows a log that has grown again after an unclean election",
  "a point has whole transactions although their coordinator fails inside the cut",
  "an offline partition keeps no other log beyond the lag",
  "a shutdown makes a last point although a partition is offline"
]

it("has a scenario for each costly variant", () => {
  expect(SCENES.map(({ name }) => name)).toEqual(expect.arrayContaining(COSTLY_VARIANTS))
})

it.for(SCENES)("$name", (scene, { skip }) => {
  skip(isShortRun && COSTLY_VARIANTS.includes(scene.name))
  const trace = new Trace(LINES)
  let problem = ""
  try {
    playScene(scene, trace)
  } catch (error) {
    problem = `${(error as Error).stack}\n${trace.render()}`
  }
  expect(problem).toBe("")
})
