/** The decisions to call an archive complete, and to delete what it has or replaces. */

import { replaces } from "@chronik-effect/core/archive/Expiry.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { ARCHIVE, historiesIn, valuesAt } from "../../recovery/Audit.ts"
import type { HostedCluster } from "../../recovery/HostedCluster.ts"
import { recordOf } from "../archive/ArchiveClients.ts"
import type { Configs } from "../tier/TierClients.ts"
import type { Deployment } from "./Deployment.ts"
import { archived, blindFollower, create, write } from "./Situations.ts"
import type { Decision, Verdict } from "./Sweep.ts"

const RETENTION_MS = 1_600
/** Each of these intervals has a round and a sweep. */
const ROUND_MS = 250
const BRISK: Configs = { "archive.lag.max.ms": 400, "archive.retention.ms": RETENTION_MS }
const TIERED: Configs = { "remote.storage.enable": true, "local.retention.bytes": 0, "segment.ms": 1 }

/** Does what `archive sync` asks of a node. Returns whether it has succeeded. */
const sync = (world: Deployment): boolean =>
  world.inside(
    world.node,
    Archive.use((archive) => archive!.sync),
    5_000
  )

const syncedPast = (world: Deployment): void => void world.site.sync()
const passRound = ({ site }: Deployment): void => site.scene.pass(ROUND_MS)

/** Checks that a timeline's newest point has a mark. */
function restores({ shell }: Deployment, timeline: string, mark: string): Verdict {
  const values = valuesAt(shell, timeline)
  return typeof values === "string" ? values : values.includes(mark) ? "safe" : `Timeline ${timeline} lacks ${mark}`
}

const rot = ({ store }: Deployment, key: string): void =>
  void store.rotten.set(key, Buffer.alloc(store.objects.get(key)!.length))

export const syncs: Decision<boolean> = {
  name: "archive sync succeeds only with the newest record",
  situation: (world) => {
    archived(world)
    world.timeline = world.site.sync()
  },
  arrange: (world) => {
    syncedPast(world)
    write(world, "orders", 1, recordOf("key", world.mark()))
  },
  decide: sync,
  judge: (isSuccess, world) => (isSuccess ? restores(world, world.timeline, world.lastMark) : "unknown")
}

export const syncsBlind: Decision<boolean> = {
  name: "archive sync fails if a follower cannot read",
  situation: blindFollower,
  decide: sync,
  judge: (isSuccess) => (isSuccess ? "It succeeds." : "safe"),
  opposite: ({ store }) => store.release()
}

export const verifies: Decision<boolean> = {
  name: "archive verify fails if a pack is damaged",
  situation: (world) => {
    archived(world)
    write(world, "orders", 0, recordOf("key", world.mark()))
    syncedPast(world)
    for (const node of world.site.nodes) world.lose(node, 0)
    rot(
      world,
      [...world.store.objects].find(([key, bytes]) => key.includes("/packs/") && bytes.includes("mark-1."))![0]
    )
  },
  decide: async ({ shell }) => (await shell.run(["archive", "verify", ARCHIVE, "--dry-run"])).isSuccess,
  judge: (isSuccess) => (isSuccess ? "It calls the archive intact." : "safe"),
  opposite: ({ store }) => store.rotten.clear(),
  hasNoEntrance: true
}

function brisk(world: Deployment, flags: ReadonlyArray<string> = []): HostedCluster {
  const site = world.found(1, { ...BRISK, "log.retention.check.interval.ms": 100 }, ["--archive", ARCHIVE, ...flags])
  for (const node of site.nodes) node.archiveTuning = { ...node.archiveTuning, pageExtents: 2 }
  return site
}

/** The store damages every pack that it gets. */
export const keepsUnprovenRecords: Decision = {
  name: "a tiered record stays on disk until it was read back",
  situation: (world) => {
    world.store.onStored = (key) => key.includes("/packs/") && rot(world, key)
  },
  // Damage that is known would need no further read.
  arrange: (world) => {
    world.site?.kill()
    world.store.objects.clear()
    brisk(world).start()
    create(world, "tiered", 1, TIERED, 2)
  },
  decide: ({ site }) => site.scene.pass(4 * ROUND_MS),
  judge: (_, { site }) => (site.scene.partition(1, "tiered")!.localStartOffset === 0 ? "safe" : "A record has left."),
  opposite: ({ store }) => {
    store.onStored = () => {}
  },
  hasNoEntrance: true
}

/** A first cluster whose tiered records are only in the archive, with pages. */
function production(world: Deployment): HostedCluster {
  const site = brisk(world)
  site.start()
  create(world, "tiered", 1, TIERED, 0)
  for (let count = 0; count < 6; count++) {
    write(world, "tiered", 0, recordOf("key", world.mark()))
    world.timeline = site.sync()
  }
  passRound(world)
  return site
}

const restoreFlags = ({ timeline, pointMs }: Deployment): ReadonlyArray<string> => [
  ...["--restore-from", ARCHIVE, "--restore-timeline", timeline],
  ...["--restore-at", new Date(pointMs).toISOString()]
]

/** Makes a pack that later points do not need. */
function litter(world: Deployment): void {
  write(world, "passing", 0, recordOf("key", "garbage"))
  syncedPast(world)
  world.ask((kafka) => deleteRecords(kafka, "passing", 0, -1))
}

/** A rehearsal has inherited packs whose records production has deleted since. Every run makes new garbage. */
export const sweeps: Decision = {
  name: "the sweeper spares what a timeline uses",
  situation: (world) => {
    const site = production(world)
    world.pointMs = world.shell.nowMs
    write(world, "tiered", 0, recordOf("key", world.mark()))
    site.sync()
    brisk(world, restoreFlags(world)).start()
    world.site.sync()
    world.site.kill()
    world.site = site
    world.ask((kafka) => deleteRecords(kafka, "tiered", 0, 3))
    create(world, "passing", 1, {}, 0)
    for (let passedMs = 0; passedMs < 2 * RETENTION_MS; passedMs += ROUND_MS) {
      litter(world)
      passRound(world)
    }
  },
  arrange: litter,
  decide: passRound,
  judge: (_, world) =>
    historiesIn(world.shell)
      .map(({ id }) => restores(world, id, id === world.timeline ? "mark-4." : "mark-1."))
      .find((verdict) => verdict !== "safe") ?? "safe",
  hasNoEntrance: true
}

/** Production has a point after `pointMs`, and was killed in a long upload. */
function lostProduction(world: Deployment): void {
  const site = production(world)
  const [node] = site.nodes
  write(world, "tiered", 0, recordOf("key", world.mark()))
  world.pointMs = site.trySync().pipe((exit) => (exit._tag === "Success" ? exit.value.pointTimeMs! : Number.NaN))
  write(world, "tiered", 0, recordOf("key", world.mark()))
  site.sync()
  site.kill()
  node!.archiveTuning = { ...node!.archiveTuning, progressMs: 0, packBytes: 100, readBytes: 100 }
  world.store.faults.add(({ call, key }) => (call === "put" && key.includes("-point-") ? "down" : undefined))
  site.start()
  for (let count = 0; count < 3; count++) write(world, "tiered", 0, recordOf("key", "unarchived"))
  const hasProgress = (): boolean =>
    /-progress-/.test(
      [...world.store.objects.keys()]
        .filter((key) => key.includes("/journal/"))
        .sort()
        .at(-1)!
    )
  site.scene.until("an upload saves its progress", hasProgress)
  site.kill()
  world.store.release()
  site.scene.pass(10)
  // A checkpoint or a spare copy would stand in for an entry that a listing lacks.
  const isLateCopy = (key: string): boolean =>
    /spare|checkpoints/.test(key) && (parseEntryName(key.split("/").at(-1)!)?.timeMs ?? 0) > world.pointMs
  world.objects = new Map([...world.store.objects].filter(([key]) => !isLateCopy(key)))
}

/** The opposite situation restores the newest point. */
export const startsTimeline: Decision = {
  name: "a restore of an earlier point does not replace its parent",
  situation: lostProduction,
  arrange: (world) => {
    world.store.objects.clear()
    for (const [key, bytes] of world.objects) world.store.objects.set(key, bytes)
  },
  decide: (world) => {
    const site = brisk(world, restoreFlags(world))
    if (site.start()) sync(world)
    for (const node of site.nodes) world.lose(node, 10)
  },
  judge: (_, { shell, timeline }) => {
    const all = historiesIn(shell)
    const parent = all.find(({ id }) => id === timeline)!
    if (all.some((one) => replaces(one, parent))) return "The parent would expire with its last write."
    return all.length > 1 ? "safe" : "unknown"
  },
  opposite: (world) => {
    world.pointMs = world.shell.nowMs
  },
  hasNoEntrance: true
}

export const keepsTimeline: Decision = {
  name: "a timeline with the only copy of a record does not expire",
  situation: (world) => {
    lostProduction(world)
    brisk(world, restoreFlags(world)).start()
    world.site.scene.pass(2 * RETENTION_MS)
  },
  decide: passRound,
  judge: (_, world) => {
    const { notices } = historiesIn(world.shell).find(({ id }) => id === world.timeline)!
    return notices.length > 0 ? `It is ${notices[0]!.kind}.` : restores(world, world.timeline, world.lastMark)
  },
  opposite: ({ shell, timeline }) => shell.run(["archive", "retire", ARCHIVE, "--timeline", timeline, "--yes"]),
  hasNoEntrance: true
}
