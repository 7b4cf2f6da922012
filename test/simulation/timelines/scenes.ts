/** The races and faults that few seeds would hit. The ledger checks each of them, and the steps add what it cannot know. */
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import type { Point } from "../server/archive/ArchiveReader.ts"
import type { Play, Scene } from "../server/scenes/Scene.ts"
import { type Cluster, type ClusterOptions, LAG_MS, LONG_MS } from "./Cluster.ts"
import { type History, YEAR_MS } from "./Ledger.ts"
import { EXPIRY_MS, SETS, TimelineClusters } from "./TimelineClusters.ts"

interface Stage extends Pick<Scene, "must" | "until"> {
  readonly world: TimelineClusters
  readonly original: Cluster
  readonly first: History
  readonly pass: (ms: number) => void
  /** Returns the newest point of the first timeline. */
  readonly newest: () => Point
}

const FENCE = /^put .*-progress-0-/

const scene = (name: string, play: (stage: Stage) => void, options: ClusterOptions = {}, hasTier = true): Play => ({
  name: `timelines: ${name}`,
  nodes: 1,
  startsNodes: true,
  sets: SETS,
  play: (outer) => {
    const world = new TimelineClusters(outer.kernel)
    const original = world.found(options, hasTier)
    const first = world.historyOf(original)!
    const newest = (): Point => world.pointsOf(first).at(-1)!
    play({ world, original, first, newest, must: outer.must, until: outer.until, pass: (ms) => outer.pass(ms) })
    world.checkDefects()
  }
})

const mustBeKept = ({ must }: Stage, { id, expiredAt }: History, observer: Cluster): void => {
  must(`${id} stays`, expiredAt === undefined)
  must(`a warning names ${id}`, JSON.stringify(observer.status!.warnings ?? []).includes(id))
}

/** Only the oldest points of a stopped copy use what the original deletes. */
const withStoppedCopy = (name: string, damage: (world: TimelineClusters, copy: History) => void): Play =>
  scene(name, ({ world, original, first, must }) => {
    const copy = world.add({ retentionMs: LONG_MS }).copyFrom(original, "copy").start().grow(2)
    copy.trim().grow(3).kill()
    damage(world, world.historyOf(copy)!)
    original.trim().sync().outlive()
    must("the original has swept", world.pointsOf(first).length === 1)
  })

/** With a tier, the restored cluster claims its timeline before the import meets the damage. */
const afterSkippedDamage = (name: string, hasTier: boolean): Play => {
  const play = (stage: Stage): void => {
    const { world, original, first, newest, pass } = stage
    const { topicId } = original.write(["plain"]).sync().image.topic("plain")!
    original.kill()
    const { pack } = newest().logs.get(`${topicId}/0`)!.extents.at(-1)!
    world.damage("lost", (key) => key.endsWith(`packs/${pack}`))
    const restored = world.add().restoreFrom({ skipsDamaged: true }).start().sync()
    pass(EXPIRY_MS)
    mustBeKept(stage, first, restored)
  }
  return scene(name, play, {}, hasTier)
}

const SHARING: ReadonlyArray<Play> = [
  withStoppedCopy("a stopped copy keeps what its oldest point uses", () => {}),
  scene("a copy whose first entry has expired keeps what its oldest checkpoint uses", ({ world, original }) => {
    const copy = world.add({ retentionMs: LONG_MS }).copyFrom(original, "copy").start().sync().outlive()
    copy.trim().grow(3).kill()
    original.trim().sync().outlive()
  }),
  withStoppedCopy("an unreadable root keeps all that it may use", (world, { entries }) => {
    world.damage("truncated", (key) => key.endsWith(entries[0]!.key.split("/").at(-1)!))
  }),
  withStoppedCopy("a lost page keeps all that it may list", (world) => {
    world.damage("lost", (key) => key.includes("/pages/"))
  }),
  withStoppedCopy("a timeline without a document keeps what it uses", (world, { id }) => {
    world.damage("lost", (key) => key.includes(id) && key.includes("timeline"))
  }),
  scene("an open claim keeps its parent's points and packs", ({ world, original, first, newest, must, until }) => {
    const base = newest()
    const copy = world.add().copyFrom(original, "copy")
    const inheritance = world.hold(copy.launch(), /^put .*journal/)
    until("the copy has claimed its timeline", inheritance.isMet)
    original.trim().sync().outlive()
    must("the base is still there", world.pointsOf(first).includes(base))
    inheritance.release()
    copy.start().sync()
  }),
  scene("a restore inherits nothing from a point that expires before its claim", (stage) => {
    const { world, original, newest, must, until } = stage
    const restored = world.restoreOf(newest())
    const claim = world.hold(restored.launch(), /^put timelines/)
    until("the restore has read its point", claim.isMet)
    original.trim().sync().outlive()
    claim.release()
    until("the restore ends", () => restored.exit !== undefined || restored.isServing, 30_000)
    must(`the restore fails: ${restored.exit}`, restored.exit?.includes("expired") === true)
  }),
  scene(
    "a sweep sees a claim that was written while it paused",
    ({ world, original, until }) => {
      const copy = world.add().copyFrom(original.outlive(), "copy")
      // This is just under half of the time that the sweeper waits.
      world.store.listingLagMs = 36
      original.trim().sync()
      // The copy finds its base retained, because the sweep has not removed its checkpoint yet.
      const removal = world.hold(original, /^remove/)
      until("the sweep has read the timelines", removal.isMet)
      const inheritance = world.hold(copy.launch(), /^put .*journal/)
      until("the copy has claimed its timeline", inheritance.isMet)
      inheritance.release()
      removal.release()
      copy.start().sync()
    },
    { retentionMs: LONG_MS }
  )
]

const POINTS: ReadonlyArray<Play> = [
  scene(
    "a clock jump expires no point",
    ({ world, original, first, pass, must }) => {
      const before = world.pointsOf(first).length
      original.stepClock(YEAR_MS).grow(1)
      // This is more than the time between two sweeps.
      pass(4 * LAG_MS)
      must("all points stay", world.pointsOf(first).length > before)
    },
    { retentionMs: 4 * LONG_MS }
  ),
  scene("a sweep keeps an upload whose entry is late", ({ world, original, pass, until }) => {
    const entry = world.hold(original.outlive(), /^put .*journal/)
    original.write()
    until("the upload has ended", entry.isMet)
    pass(4 * LAG_MS)
    entry.release()
    original.sync()
  }),
  scene(
    "older points stay while the newest one has losses",
    ({ world, original, first, newest, pass, must }) => {
      const before = world.pointsOf(first)
      const lost = [...world.ledger.keysOf(newest())].sort().at(-1)
      world.hold(original, /^put .*packs/)
      world.damage("lost", (key) => key === lost)
      pass(2 * LONG_MS)
      must("no point has expired", world.pointsOf(first)[0] === before[0])
    },
    { retentionMs: LONG_MS },
    false
  ),
  scene(
    "a sweep deletes nothing once another cluster has written to its journal",
    (stage) => {
      const { world, original, first, pass, must, until } = stage
      // Only a later checkpoint lets a point expire.
      const checkpoints = () => [...world.store.objects.keys()].filter((key) => key.includes("/checkpoints/")).length
      for (const count = checkpoints(); checkpoints() <= count;) original.grow(1)
      const snapshot = world.add().copyFrom(original, "snapshot")
      const audit = world.hold(original, /^list .*checkpoints/)
      until("a sweep has begun", audit.isMet)
      original.pause()
      snapshot.start().write().sync().kill()
      pass(LONG_MS)
      const before = world.pointsOf(first).length
      // The original cannot fork, so its sweep goes on.
      world.hold(original, /^put/)
      audit.release()
      original.start().scene.pass(2 * LAG_MS)
      must("all points stay", world.pointsOf(first).length === before)
    },
    { retentionMs: LONG_MS }
  ),
  scene(
    "a sweep that cannot read its ownership deletes nothing",
    ({ world, original, first, pass, must }) => {
      const name = VARIABLES.ownership.nameOf(first.id)
      const expected = original.image.variables.get(name)!
      const value = JSON.stringify({ ...JSON.parse(expected), writers: null })
      const before = [...world.store.objects.keys()]
      const command = { _tag: "CompareAndSet", name, expected, value } as const
      original.scene.start(original.metadata.propose(command), original.scene.cluster.clientIn(original.node.process!))
      pass(2 * LONG_MS)
      must(
        "all objects stay",
        before.every((key) => world.store.objects.has(key))
      )
      must(
        "the node reports it",
        original.node.errors.splice(0).some((line) => line.includes(`${name} must be readable`))
      )
    },
    { retentionMs: LONG_MS }
  )
]

const EXPIRY: ReadonlyArray<Play> = [
  scene(
    "a fully restored timeline expires, and cannot be continued",
    ({ world, original, first, newest, pass, until }) => {
      original.pause()
      const restored = world.restoreOf(newest()).start().sync().trim().sync()
      until("the original's records go", () => !world.leftoverBeside([world.historyOf(restored)!]), 2 * EXPIRY_MS)
      original.start()
      for (let i = 0; i < 3; i++) original.write().scene.pass(LAG_MS)
      pass(LAG_MS)
      world.scene.must("the original has left its timeline", original.status!.timeline !== first.id)
    },
    { retentionMs: LONG_MS },
    false
  ),
  scene(
    "a timeline with records that no restore has stays until it is retired",
    (stage) => {
      const { world, original, first, pass, until } = stage
      original.kill()
      const all = world.ledger.recordsOf(stage.newest())
      const early = world.pointsOf(first).findLast((point) => world.ledger.recordsOf(point).size < all.size)!
      const restored = world.restoreOf(early).start().grow(1)
      pass(EXPIRY_MS)
      mustBeKept(stage, first, restored)
      world.retire(first)
      until("its records go", () => !world.leftoverBeside([world.historyOf(restored)!]), 2 * EXPIRY_MS)
    },
    { retentionMs: LONG_MS }
  ),
  scene("an unfinished restore expires nothing", ({ world, original, newest, pass, must, until }) => {
    original.kill()
    const restored = world.restoreOf(newest()).launch()
    until("the restore has its tier", () => (world.historyOf(restored)?.entries.length ?? 0) > 0)
    const records = world.hold(restored, /^get .*packs/)
    pass(EXPIRY_MS)
    must("the import waits", records.isMet() && !restored.isServing)
    records.release()
    restored.start().sync()
  }),
  afterSkippedDamage("a restore that has skipped damage expires nothing", false),
  afterSkippedDamage("a restore that skips damage after its claim expires nothing", true),
  scene("a clock jump expires no timeline", ({ world, original, first, newest, pass, must, until }) => {
    original.kill()
    const restored = world.restoreOf(newest(), { retentionMs: 4 * LONG_MS }).start()
    until("the timeline is replaced", () => first.notices.size > 0)
    restored.stepClock(YEAR_MS)
    pass(LONG_MS + 2 * LAG_MS)
    must("it stays", first.expiredAt === undefined)
  }),
  scene("the parent of a copy stays", (stage) => {
    const copy = stage.world.add().copyFrom(stage.original.kill(), "copy").start().grow(1)
    stage.pass(EXPIRY_MS)
    mustBeKept(stage, stage.first, copy)
  }),
  scene("an idle cluster objects to its retirement, whatever the other clocks show", (stage) => {
    const { world, original, first, pass, must } = stage
    const copy = world.add().copyFrom(original, "copy").start().grow(1)
    pass(LAG_MS)
    must("the timeline is retired", world.retire(first))
    pass(5 * LAG_MS)
    original.pause()
    must("it is retired again", world.retire(first))
    pass(LAG_MS)
    copy.stepClock(3_600_000)
    pass(LAG_MS / 2)
    original.start().scene.pass(4 * LAG_MS)
    mustBeKept(stage, first, copy)
  }),
  scene("a cluster that returns before its fence keeps its timeline", (stage) => {
    const { world, original, first, newest, pass, until } = stage
    original.pause()
    const restored = world.restoreOf(newest()).start()
    const fence = world.hold(restored, FENCE)
    until("the sweeper has decided", fence.isMet)
    original.start().grow(2)
    fence.release()
    pass(2 * LAG_MS)
    mustBeKept(stage, first, restored)
  }),
  scene("a retirement that is canceled before its fence has no effect", (stage) => {
    const { world, original, first, pass, must, until } = stage
    const copy = world.add().copyFrom(original.kill(), "copy").start().grow(1)
    const fence = world.hold(copy, FENCE)
    pass(LAG_MS)
    world.retire(first)
    until("the sweeper has decided", fence.isMet)
    must("the retirement is canceled", world.retire(first, "cancel"))
    fence.release()
    pass(2 * LAG_MS)
    mustBeKept(stage, first, copy)
  })
]

export const TIMELINE_SCENES: ReadonlyArray<Play> = [...SHARING, ...POINTS, ...EXPIRY]
