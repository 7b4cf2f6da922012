/** The archive through failovers and outages of its store. */

import { sequenceOfPack } from "@chronik-effect/core/archive/Names.ts"
import { Effect } from "effect"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { commit, put, recordOf, TABLE, TABLE_CONFIGS } from "../archive/ArchiveClients.ts"
import { type ArchiveScene, archiveScene } from "../archive/ArchiveScene.ts"
import { statusAt, TRANSACTIONS } from "../archive/ArchiveWatch.ts"
import { OFFSETS } from "../archive/PointChecks.ts"
import { checkRestore } from "../archive/RestoreCheck.ts"
import { BANK } from "../clients/ClientWorld.ts"
import { controllerOf } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

type Steps = (scene: Scene, archive: ArchiveScene) => void

const TOPIC = "t"
const LARGE = "x".repeat(1_500)

/** Writes enough points for the extents to be merged, and for everything older to be swept. */
const moveOn: Steps = (scene, archive) => {
  for (let i = 0; i < 8; i++) {
    archive.put(TOPIC, `later-${i}`)
    scene.until("a point has the record", () => archive.values(TOPIC).endsWith(`later-${i}`))
  }
  scene.pass(300)
}

const depose = (scene: Scene, controller: number): void => {
  scene.part(controller, scene.othersThan(controller))
  scene.pass(2_000)
  scene.until("another node is the controller", () => (controllerOf(scene.cluster)?.node ?? controller) !== controller)
  scene.part(controller, scene.othersThan(controller), false)
  scene.pass(1_000)
}

const deposedArchiver: Steps = (scene, archive) => {
  const { controller } = scene
  archive.create(TOPIC, [[controller, ...scene.othersThan(controller)]])
  archive.put(TOPIC, "a")
  archive.sync()
  // The sweeper lists the packs too, but only the audit lists the reports just before.
  archive.hold(controller, "list", "/damage/")
  archive.hold(controller, "put", "/journal/", () => archive.put(TOPIC, "b"))
  depose(scene, controller)
  moveOn(scene, archive)
}

const deposedWhileOpening: Steps = (scene, archive) => {
  const first = scene.controller
  archive.create(TOPIC, [[1, 2, 3]])
  archive.put(TOPIC, "a")
  archive.sync()
  const others = scene.othersThan(first)
  archive.store.faults.add(({ call, key, process }) =>
    call === "list" && key.includes("/checkpoints/") && others.includes(process.machine) ? "held" : undefined
  )
  depose(scene, first)
  scene.must("the next archiver reads the journal", archive.store.held.length > 0)
  archive.store.faults.clear()
  depose(scene, scene.controller)
  moveOn(scene, archive)
}

const deposedAtFirstStart: Steps = (scene, archive) => {
  const { controller } = scene
  const listed = new Set<string>()
  archive.store.faults.add(({ key }) => void listed.add(key))
  scene.until("the archiver lists the timelines and their folders", () => listed.has("timelines/") && listed.has(""))
  // The listings are empty, and the node gets the last one only after the next archiver has started a timeline.
  scene.cluster.node(controller).process!.pause()
  scene.until("there is a point", () => archive.newest !== undefined)
  scene.cluster.node(controller).process!.resume()
}

const deposedWithFastClock: Steps = (scene, archive) => {
  const controller = scene.cluster.node(scene.controller)
  archive.create(TOPIC, [[scene.othersThan(controller.node)[0]!]])
  archive.sync()
  controller.process!.wallOffsetMs += 5_000
  // The spare copy is written first, and must pass.
  archive.hold(controller.node, "put", `${archive.newest!.timeline}/journal/`, () => archive.put(TOPIC, "a"))
  archive.put(TOPIC, "b")
  controller.crash("killed")
  archive.store.release()
  archive.sync()
}

/** Both leaders upload the same offsets, and the unused copy must be deleted (KAFKA-16511, 16890 and 17428). */
const deposedLeader: Steps = (scene, archive) => {
  const [leader, other] = scene.othersThan(scene.controller) as [number, number]
  archive.create(TOPIC, [[leader, other, scene.controller]])
  archive.hold(leader, "put", "/packs/", () => archive.put(TOPIC, "a"))
  scene.cluster.node(leader).process!.pause()
  scene.leaderOf(TOPIC, 0, leader)
  scene.cluster.node(leader).process!.resume()
  scene.until("the next leader uploads the record", () => archive.values(TOPIC) === "a")
  moveOn(scene, archive)
}

const uncleanElection =
  (later: ReadonlyArray<string>): Steps =>
  (scene, archive) => {
    const { cluster } = scene
    const [first, second, behind] = scene.othersThan(scene.controller) as [number, number, number]
    archive.create(TOPIC, [[first, second, behind]], new Map([["unclean.leader.election.enable", "true"]]))
    archive.put(TOPIC, "kept")
    archive.sync()
    cluster.node(behind).crash("killed")
    archive.put(TOPIC, "lost")
    archive.sync()
    archive.hold(scene.controller, "put", "/journal/", () => archive.create("other", [[scene.controller]]))
    for (const node of [first, second]) cluster.node(node).crash("killed")
    cluster.node(behind).start()
    scene.until("the lagging replica leads", () => scene.partition(behind, TOPIC)?.leads === true, 60_000)
    cluster.node(first).start()
    for (const value of later) archive.put(TOPIC, value)
    archive.store.release()
    archive.sync()
    scene.must(`the archive follows, but has ${archive.values(TOPIC)}`, archive.values(TOPIC) === `kept,${later}`)
  }

/** Creates both coordinators, and returns a node that is neither of them nor the controller. */
const bystander = (scene: Scene, archive: ArchiveScene): number => {
  archive.create(TOPIC, [[scene.controller]])
  scene.ask("an offset", (kafka) => commit(kafka, "group", TOPIC, 0))
  archive.writer(1)
  const busy = [scene.leaderOf(TRANSACTIONS), scene.leaderOf(OFFSETS)]
  return scene.othersThan(scene.controller).find((node) => !busy.includes(node))!
}

const offlinePartition: Steps = (scene, archive) => {
  const lone = bystander(scene, archive)
  archive.create(BANK, [[scene.controller], [lone]])
  const writer = archive.writer(2)
  archive.sync()
  archive.store.faults.add(({ process }) => (process.machine === lone ? "down" : undefined))
  archive.transfer(writer)(true)
  scene.cluster.node(lone).crash("killed")
  archive.put(TOPIC, "a")
  scene.until("the other logs are archived", () => archive.values(TOPIC) === "a")
  scene.pass(500)
  const { problem, lagMs } = statusAt(scene.cluster.node(scene.controller))!
  scene.must(`the status names the partition: ${problem}`, problem?.includes("bank-1") === true && lagMs! > 500)
}

const coordinatorFailover: Steps = (scene, archive) => {
  bystander(scene, archive)
  const far = scene.cluster.nodes.find(({ node }) => scene.partition(node, TRANSACTIONS) === undefined)!.node
  archive.create(BANK, [[scene.othersThan(far).find((node) => node !== scene.leaderOf(TRANSACTIONS))!], [far]])
  for (const generation of [1, 2] as const) {
    const writer = archive.writer(generation)
    const end = archive.transfer(writer)
    const coordinator = scene.cluster.node(scene.leaderOf(TRANSACTIONS))
    archive.sync()
    scene.cluster.disk(far).stall()
    end(true)
    scene.until("a point counts the open transaction", () =>
      [...archive.newest!.logs.values()].some((log) => log.committing)
    )
    archive.put(BANK, "plain")
    archive.untilCut(coordinator.node)
    coordinator.crash("killed")
    scene.pass(600)
    coordinator.start()
    scene.cluster.disk(far).cure()
    archive.sync()
    const abort = archive.transfer(writer)
    archive.sync()
    abort(false)
  }
}

const stalledCut: Steps = (scene, archive) => {
  const slow = scene.cluster.node(bystander(scene, archive))
  archive.create(BANK, [[scene.controller], [scene.controller]])
  const writer = archive.writer(1)
  // The longer stall outlasts the hold.
  for (const stallMs of [100, 1_200]) {
    const end = archive.transfer(writer)
    archive.untilCut(slow.node)
    slow.process!.pause()
    end(true)
    scene.pass(stallMs)
    slow.process!.resume()
    archive.sync()
  }
}

const commitsInStalledCut: Steps = (scene, archive) => {
  const slow = scene.cluster.node(bystander(scene, archive))
  const consume = (): void => {
    const end = archive.put(TOPIC, "a")
    scene.ask("an offset", (kafka) => commit(kafka, "group", TOPIC, end))
  }
  consume()
  archive.untilCut(slow.node)
  // The node runs just long enough to respond to one step.
  for (let step = 0; step < 3; step++) {
    slow.process!.pause()
    consume()
    slow.process!.resume()
    scene.pass(0.5)
  }
}

const clockSetBack: Steps = (scene, archive) => {
  archive.create(TOPIC, [[1]])
  archive.sync()
  archive.store.faults.add(({ call, key }) => (call === "put" && /^\w+\/journal\//.test(key) ? "lost" : undefined))
  archive.put(TOPIC, "a")
  scene.until("the store has an entry whose response is lost", () => archive.values(TOPIC) === "a")
  archive.store.release()
  scene.cluster.node(1).process!.wallOffsetMs -= 5_000
  archive.put(TOPIC, "b")
  archive.sync()
}

const longOutage: Steps = (scene, archive) => {
  archive.create(TABLE, [[1]], TABLE_CONFIGS)
  const writer = archive.writer(2)
  for (const key of ["kept", "deleted"]) archive.put(TABLE, key, key)
  archive.sync()
  archive.store.faults.add(() => "down")
  scene.ask("an abort", (kafka) =>
    Effect.andThen(writer.send(kafka, TABLE, recordOf("kept", "aborted")), writer.end(kafka, false))
  )
  let end = archive.put(TABLE, null, "deleted")
  scene.pass(1_000)
  archive.put(TABLE, "last")
  const isCompacted = (): boolean => scene.partition(1, TABLE)!.store.manifest.state.cleanedOffset >= end
  scene.pass(590_000)
  scene.must("compaction waits for the archive", !isCompacted())
  scene.pass(40_000)
  scene.must("compaction continues after ten minutes", isCompacted())
  archive.store.release()
  archive.store.faults.add(({ call, key }) => (call === "put" && key.includes("/packs/") ? "down" : undefined))
  scene.pass(30_000)
  end = scene.ask("two segments", (kafka) => {
    const later = put(kafka, TABLE, recordOf("key", "later"))
    return Effect.tap(later, Effect.delay(later, 1_000))
  })
  scene.until("compaction does not wait for a copy whose uploads fail", isCompacted, 700_000)
}

const hangingStore: Steps = (scene, archive) => {
  archive.create(BANK, [
    [1, 2, 3],
    [2, 3, 1]
  ])
  const writer = archive.writer(2)
  const slowestMs = (): number =>
    Math.max(
      ...Array.from({ length: 4 }, () => {
        const startMs = scene.kernel.nowMs()
        archive.transfer(writer)(true)
        return scene.kernel.nowMs() - startMs
      })
    )
  archive.transfer(writer)(true)
  const usualMs = slowestMs()
  archive.hold(1, "put", "/packs/", () => archive.put(BANK, "plain"))
  const hangingMs = slowestMs()
  scene.must(`a transaction takes ${usualMs} ms, and now ${hangingMs} ms`, hangingMs < 1.5 * usualMs)
  archive.store.release()
  archive.sync()
  // The first pass of the scrub ends meanwhile.
  scene.pass(7_000)
  const requests: Array<string> = []
  archive.store.faults.add(({ call, key }) => void requests.push(`${call} ${key}`))
  scene.pass(30 * scene.kernel.options.archiveLagMs)
  const probes = requests.filter((one) => /^(get .*\/packs\/|list .*\/damage\/)/.test(one))
  const looks = requests.filter((one) => one === "list timelines/")
  const others = requests.filter((one) => !probes.includes(one) && one !== "list timelines/")
  scene.must(`its controller looks for new timelines twice per lag: ${looks.length}`, looks.length <= 62)
  scene.must(`an idle node probes with two requests: ${probes}`, probes.length <= 6)
  scene.must(
    `its controller only looks for other clusters: ${others}`,
    others.length <= 5 && others.every((one) => /^(list |get timelines\/)/.test(one))
  )
}

const deletedDuringUpload: Steps = (scene, archive) => {
  archive.create(TOPIC, [[1]])
  archive.sync()
  archive.store.faults.add(() => "full")
  for (let i = 0; i < 16; i++) archive.put(TOPIC, LARGE)
  archive.store.release()
  archive.hold(1, "put", "/packs/")
  scene.ask("a deletion", (kafka) => deleteRecords(kafka, TOPIC, 0, 14))
}

/** A round has time for only a few of the merge's tiny packs, which no entry uses until the last one is stored. */
const slowMerge: Steps = (scene, archive) => {
  archive.create(TOPIC, [[1]])
  const { coverage } = scene.kernel
  for (let i = 0; i < 100 && coverage.of("archive.rewritten") === 0; i++) {
    for (const value of ["a", "b"]) archive.put(TOPIC, value)
    archive.sync()
  }
  const { sequence, logs } = archive.newest!
  const { pack } = [...logs.values()].flatMap(({ extents }) => extents)[0]!
  const entries = sequence - sequenceOfPack(pack)!
  scene.must(`a merge ends after many entries, not ${entries}`, coverage.of("archive.rewritten") > 0 && entries > 4)
}

const shutdown: Steps = (scene, archive) => {
  const { nodes } = scene.cluster
  archive.create(TOPIC, [[scene.othersThan(scene.controller)[0]!]])
  archive.sync()
  archive.put(TOPIC, "a")
  for (const node of nodes) node.stop(() => node.crash("killed"))
  scene.until("a point has the record before the next round is due", () => archive.values(TOPIC) === "a", 100)
  scene.until("all nodes stop", () => nodes.every(({ up }) => !up), 3_000)
}

const besideOfflinePartition =
  (stops: boolean): Steps =>
  (scene, archive) => {
    const [lone, leader] = scene.othersThan(scene.controller).map((node) => scene.cluster.node(node))
    archive.create("lone", [[lone!.node]])
    archive.create(TOPIC, [[leader!.node]])
    archive.sync()
    lone!.crash("killed")
    scene.pass(1_000)
    archive.put(TOPIC, "a")
    if (stops) leader!.stop(() => leader!.crash("killed"))
    scene.until("a point has the record", () => archive.values(TOPIC) === "a", scene.kernel.options.archiveLagMs)
    scene.until("the node stops", () => !stops || !leader!.up, 10_000)
  }

const restoreWithCrashes: Steps = (scene, archive) => {
  archive.create(BANK, [[1], [1]])
  const writer = archive.writer(1)
  for (const commits of [true, false, true]) {
    const end = archive.transfer(writer)
    for (let i = 0; i < 3; i++) archive.put(BANK, LARGE)
    end(commits)
  }
  archive.transfer(writer)
  archive.sync()
  archive.afterward = () => {
    checkRestore(scene.kernel, archive, archive.store.objects, 3)
    scene.must("a node crashes during the restore", "archive.crash in restore" in scene.kernel.coverage.counts)
  }
}

export const ARCHIVE_SCENES: ReadonlyArray<Play> = [
  archiveScene("a deposed archiver and its sweeper do no harm", 3, deposedArchiver),
  archiveScene("an archiver that is deposed while it reads the journal starts no timeline", 3, deposedWhileOpening),
  archiveScene("an archiver that is deposed at the first start adds no second timeline", 3, deposedAtFirstStart, {
    storeDelayMs: 8
  }),
  archiveScene("the last entry of a deposed archiver with a fast clock hides no newer point", 3, deposedWithFastClock, {
    archiveRetentionMs: 3_600_000
  }),
  archiveScene("the archiver does not wait for the upload of a deposed leader", 3, deposedLeader),
  archiveScene(
    "the archive follows a log that has grown again after an unclean election",
    5,
    uncleanElection(["a", "b"])
  ),
  archiveScene(
    "the archive follows a log that has its old length after an unclean election",
    5,
    uncleanElection(["a"])
  ),
  archiveScene("an offline partition does not stop the archive", 4, offlinePartition),
  archiveScene(
    "a point has whole transactions although their coordinator fails inside the cut",
    4,
    coordinatorFailover
  ),
  archiveScene("a point has whole transactions although a node stalls inside the cut", 4, stalledCut, {
    nodeSessionMs: 5_000
  }),
  archiveScene("no group is ahead of its log although a node stalls inside the cut", 4, commitsInStalledCut),
  archiveScene("an uncommitted entry hides no newer point after the clock is set back", 1, clockSetBack),
  archiveScene("no deleted key returns after a long outage of the store", 1, longOutage, { archiveLagMs: 20_000 }),
  archiveScene("a store that hangs delays no transaction, and an idle cluster only probes it", 3, hangingStore, {
    archiveRetentionMs: 3_600_000
  }),
  archiveScene("records that are deleted during their upload leave no gap", 1, deletedDuringUpload),
  archiveScene("a merge that takes many rounds keeps its first packs", 1, slowMerge, {
    archiveLagMs: 100,
    mergeInterval: 48,
    packBytes: 64,
    storeDelayMs: 4,
    storePageKeys: 1_000
  }),
  archiveScene("a cluster that shuts down archives its last records", 3, shutdown, { archiveLagMs: 1_000 }),
  archiveScene("an offline partition keeps no other log beyond the lag", 3, besideOfflinePartition(false), {
    archiveLagMs: 10_000
  }),
  archiveScene("a shutdown makes a last point although a partition is offline", 3, besideOfflinePartition(true), {
    archiveLagMs: 10_000
  }),
  archiveScene("a restore is exact although its nodes crash", 1, restoreWithCrashes)
]
