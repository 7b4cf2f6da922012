/** Scenarios for share groups while leaders and coordinators change. `ShareHistory` checks every response too. */

import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { readDeadLetters } from "../clients/ShareAudit.ts"
import { DELIVERIES_MAX, LOCK_MS, SHARE_BROKER, SHARE_GROUP } from "../clients/ShareWorld.ts"
import type { Play, Scene } from "./Scene.ts"
import { JOBS, RECORDS, ShareScene } from "./ShareScene.ts"

/** Long enough for a request to arrive and for a healthy write to commit. */
const SETTLE_MS = 200
const LONG_LOCKS = { ...SHARE_BROKER, "group.share.record.lock.duration.ms": "30000" }

/** Makes a node fail, or ends its failure. */
type Outage = (scene: Scene, node: number, isOn: boolean) => void

const pause: Outage = (scene, node, isOn) => scene.cluster.node(node).process![isOn ? "pause" : "resume"]()
const isolation: Outage = (scene, node, isOn) => scene.part(node, scene.othersThan(node), isOn)
/** The node does not learn that it is deposed, but still reaches the coordinator. */
const lostController: Outage = (scene, node, isOn) => scene.part(node, [scene.controller], isOn)

/** The old leader has locks and available records in memory, which its successor has finished or locked. */
const leaderReturns =
  (outage: Outage, leaderCoordinates: boolean) =>
  (scene: Scene): void => {
    const group = new ShareScene(scene, leaderCoordinates)
    const holder = group.workerAt(group.leader).acquires(0, 1)
    const idle = group.workerAt(group.leader).acquires(2).acknowledges("accept")
    outage(scene, group.leader, true)
    const next = group.workerAt(group.nextLeader()).acquires(0, 1, 3, 4).acknowledges("accept").acquires(5)
    const [fetched, rejected] = [idle.sendFetch(RECORDS), holder.send("reject")]
    scene.pass(SETTLE_MS)
    outage(scene, group.leader, false)
    fetched()
    idle.mustHold([])
    scene.must("the old leader confirms a rejection", rejected().length > 0)
    next.acknowledges("accept")
    group.audit()
  }

const coordinatorCrashes = (scene: Scene): void => {
  const group = new ShareScene(scene)
  const holder = group.workerAt(group.leader).acquires(0, 1)
  const other = group.workerAt(group.leader).acquires(2, 3).acknowledges("accept").acquires(4)
  scene.cluster.node(group.coordinator).crash("lost")
  other.acknowledges("accept")
  holder.acknowledges("release")
  group.restart(group.coordinator)
  group.restart(group.leader)
  group.workerAt(scene.leaderOf(JOBS)).acquires(0, 1, 5).acknowledges("accept")
  group.audit()
}

const coordinatorReturns =
  (outage: Outage) =>
  (scene: Scene): void => {
    const group = new ShareScene(scene)
    const worker = group.workerAt(group.leader).acquires(0, 1)
    outage(scene, group.coordinator, true)
    const accepted = worker.send("accept")
    group.nextCoordinator()
    scene.must("the next coordinator does not confirm the acknowledgement", accepted().length === 0)
    worker.acquires(2).acknowledges("accept")
    outage(scene, group.coordinator, false)
    scene.pass(SETTLE_MS)
    group.restart(group.leader)
    group.audit()
  }

/** The node stores the acknowledgement but cannot replicate it, so its successor does not have it. */
const unreplicated = (scene: Scene): void => {
  const group = new ShareScene(scene, true)
  const worker = group.workerAt(group.leader).acquires(0, 1)
  isolation(scene, group.leader, true)
  const accepted = worker.send("accept")
  group.workerAt(group.nextLeader()).acquires(0, 1).acknowledges("accept")
  isolation(scene, group.leader, false)
  scene.must("the old leader confirms the acknowledgement", accepted().length > 0)
  group.audit()
}

/** Both nodes keep their roles, because both still reach the controller. */
const cutLink = (scene: Scene): void => {
  const group = new ShareScene(scene)
  const { leader, coordinator } = group
  const stoppages = (): ReadonlyArray<string> =>
    scene
      .ask("the conditions", clusterHealth)
      .conditions.filter(({ code }) => code === "share-coordinator-unreachable")
      .map(({ node, reason }) => `${node} ${reason.group} ${reason.coordinator} ${reason.partitions}`)
  const failsWithin = (ms: number, send: () => () => ReadonlyArray<number>): void => {
    const startMs = scene.kernel.nowMs()
    const errors = send()()
    const tookMs = scene.kernel.nowMs() - startMs
    scene.must(`a request gets [${errors}]`, errors.join() === `${ErrorCode.REPLICA_NOT_AVAILABLE}`)
    scene.must(`a request fails only after ${tookMs} ms`, tookMs <= ms)
  }
  const [early, late] = [group.workerAt(leader).acquires(0, 1), group.workerAt(leader).acquires(2)]
  scene.part(leader, [coordinator])
  scene.pass(3_000)
  // The leader takes about seven seconds to tell a cut link from a failover.
  failsWithin(4_500, () => early.sendFetch(RECORDS))
  failsWithin(SETTLE_MS, () => late.send("release"))
  failsWithin(SETTLE_MS, () => group.workerAt(leader).sendFetch(RECORDS))
  for (let i = 0; i < 2 * DELIVERIES_MAX; i++) failsWithin(2 * SETTLE_MS, () => early.sendFetch(RECORDS))
  scene.must(
    `the leader reports [${stoppages()}]`,
    stoppages().join() === `${leader} ${SHARE_GROUP} ${coordinator} ${JOBS}-0`
  )
  scene.part(leader, [coordinator], false)
  scene.pass(3_000)
  scene.must("the leader still reports the group", stoppages().length === 0)
  group.workerAt(leader).acquires(0, 1, 2, 3, 4, 5).mustBeFirstAttempts().acknowledges("accept")
  group.audit()
}

const deadLettersWait = (scene: Scene): void => {
  const group = new ShareScene(scene)
  group.workerAt(group.leader).acquires(0).acknowledges("accept").acquires(1, 2).acknowledges("reject")
  scene.pass(SETTLE_MS)
  group.restart(group.coordinator)
  group.restart(group.leader)
  group.audit()
  const offsets = scene.ask("the dead letters", (kafka) => readDeadLetters(group.shares, kafka))
  scene.must(`the dead letters are [${offsets}]`, offsets.join() === "1,2")
}

/** The session outlives its member, so the leader still has the state from before the reset. */
const reset = (scene: Scene): void => {
  const group = new ShareScene(scene)
  const worker = group.workerAt(group.leader).acquires(0, 1)
  const topics = [{ topicName: JOBS, partitions: [{ partitionIndex: 0, startOffset: 4 }] }]
  scene.ask("the reset", (kafka) =>
    kafka.at(toGroup(SHARE_GROUP), (to) => to.request(AlterShareGroupOffsetsApi, { groupId: SHARE_GROUP, topics }))
  )
  scene.must("the leader confirms a release after the reset", worker.send("release")().length > 0)
  worker.acquires(4, 5)
}

const expiry = (scene: Scene): void => {
  const group = new ShareScene(scene)
  const hung = group.workerAt(group.leader).acquires(0, 1)
  const slow = group.workerAt(group.leader).acquires(2)
  scene.pass(0.6 * LOCK_MS)
  slow.acknowledges("renew")
  scene.pass(0.6 * LOCK_MS)
  const next = group.workerAt(group.leader).acquires(0, 1, 3)
  scene.must("the leader confirms the rejection of an expired lock", hung.send("reject")().length > 0)
  for (const worker of [slow, next]) worker.acknowledges("accept")
  group.audit()
}

export const SHARE_SCENES: ReadonlyArray<Play> = [
  { name: "a share leader that was paused delivers no finished record", play: leaderReturns(pause, false) },
  { name: "a share leader that was isolated delivers no finished record", play: leaderReturns(isolation, false) },
  { name: "the coordinator fences a deposed share leader", play: leaderReturns(lostController, false) },
  { name: "a paused share leader does not trust its own coordinator", play: leaderReturns(pause, true) },
  { name: "an isolated share leader does not trust its own coordinator", play: leaderReturns(isolation, true) },
  { name: "locks and acknowledgements survive a crash of the coordinator", play: coordinatorCrashes },
  { name: "an acknowledgement moves on from a paused coordinator", play: coordinatorReturns(pause) },
  { name: "an acknowledgement moves on from an isolated coordinator", play: coordinatorReturns(isolation) },
  { name: "an acknowledgement that no other node has is not confirmed", play: unreplicated },
  { name: "a share leader that cannot reach the coordinator says so, and uses no attempt", play: cutLink },
  { name: "dead letters wait for their topic across restarts", play: deadLettersWait },
  { name: "an offset reset fences the share leader", play: reset },
  { name: "a lock passes to the next member unless it is renewed", play: expiry, broker: SHARE_BROKER }
].map((scene) => ({ nodes: 3, broker: LONG_LOCKS, ...scene }))
