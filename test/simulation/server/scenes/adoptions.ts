/** Clusters that are restored into their own archive, and continue on its packs. */

import { keyOf, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { setPartitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { TIMELINE } from "../../../../packages/transfer/test/import/HandMadeArchive.ts"
import { storeFailure } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { type AdoptionSteps, adoptionScene, POINT_MS } from "../restore/AdoptionScene.ts"
import { PARTITIONS, START } from "../restore/TieredArchive.ts"
import { configure } from "../tier/TierClients.ts"
import type { Play } from "./Scene.ts"

const READ_ONLY = { configs: { "archive.read.only": "true" } }
const OFFLOADS_ALL = { "remote.storage.enable": true, "local.retention.bytes": 0, "segment.ms": 1 }

const inherited: AdoptionSteps = (scene, adoption) => {
  adoption.restore({ archive: "s3://memory/" })
  scene.must("the tier is on no disk", adoption.localStart() > START)
  adoption.read()
  adoption.equal("the shared part", adoption.sharedPart("plain"), 1)
  scene.must("the tier is shared", adoption.sharedPart("tiered") > 0.5)
  adoption.equal("the losses", adoption.warnings.match(/.*(lost|unclean|copie).*/g), null)
  // The last partition has no record on disk.
  const leader = scene.cluster.node(scene.leaderOf("tiered", PARTITIONS - 1))
  leader.crash("lost")
  if (scene.cluster.nodes.length === 1) adoption.restore()
  adoption.read()
  adoption.write()
  adoption.restore()
  adoption.read()
  adoption.equal("the errors", scene.cluster.complaints, [])
}

const chained: AdoptionSteps = (scene, adoption) => {
  const start = { configs: { "archive.retention.ms": "1000" }, tuning: { mergeInterval: 2 } }
  for (let generation = 0; generation < 3; generation++) {
    adoption.restore(start)
    adoption.read()
    for (const topic of ["tiered", "plain"]) scene.ask("a config", (kafka) => configure(kafka, topic, OFFLOADS_ALL))
    for (let i = 0; i < 6; i++) adoption.write()
    adoption.restore(start)
    adoption.read()
    adoption.point()
    adoption.destroy()
  }
  adoption.equal("the errors", scene.cluster.complaints, [])
}

const rehearsed: AdoptionSteps = (scene, adoption) => {
  adoption.restore(READ_ONLY)
  scene.must("the tier is on no disk", adoption.localStart() > START)
  adoption.write()
  adoption.restore(READ_ONLY)
  adoption.read()
  adoption.equal(
    "the writes",
    adoption.store.requests.filter(({ operation }) => /put|remove/.test(operation)),
    []
  )
  adoption.restore()
  adoption.point()
  adoption.destroy()
  adoption.restore()
  adoption.read()
}

/** Each attempt crashes a little later, until one is complete before its crash. */
export const crashing =
  (later: (delayMs: number) => number): AdoptionSteps =>
  (scene, adoption) => {
    const { store, copy } = adoption
    store.fault = ({ operation }, perform) => (operation === "put" ? Effect.delay(perform, 1) : perform)
    for (let [delayMs, isComplete] = [0, false]; !isComplete; delayMs = later(delayMs)) {
      for (const key of store.objects.keys()) if (!copy.objects.has(key)) store.objects.delete(key)
      store.requests.length = 0
      adoption.restart()
      scene.until("the restore begins", () => store.requests.length > 0)
      scene.pass(delayMs)
      isComplete = scene.cluster.serves
      adoption.restore()
      adoption.read()
      scene.must("the tier is shared", adoption.sharedPart("tiered") > 0)
      adoption.equal("the timelines", [...store.objects.keys()].filter((key) => key.startsWith(TIMELINES)).length, 2)
      adoption.destroy()
    }
    adoption.equal("the errors", scene.cluster.complaints, [])
  }

const forgottenSetting: AdoptionSteps = (scene, adoption) => {
  const node = scene.cluster.node(3)
  adoption.restart()
  node.crash("lost")
  node.settings = {}
  node.start()
  adoption.includes(adoption.outcome(), "Node 3 has no archive")
  adoption.restore()
  adoption.read()
  const { variables } = Context.get(scene.cluster.node(1).services!, MetadataStore).image()
  adoption.equal("the tiers", [...variables.keys()].filter((name) => name.startsWith("tier/")).length, PARTITIONS)
}

const lateNode: AdoptionSteps = (scene, adoption) => {
  const { cluster } = scene
  // A cluster forms only with all its nodes, so the node stops just after that.
  for (let delayMs = 0; adoption.store.requests.length === 0; delayMs = 1.2 * delayMs + 2) {
    adoption.destroy()
    adoption.restart()
    scene.pass(delayMs)
    cluster.node(3).crash("lost")
    scene.pass(3_000)
  }
  scene.until("two nodes are ready", () => [1, 2].every((id) => cluster.node(id).services !== undefined), 90_000)
  adoption.includes(adoption.warnings, "Node 3 has not started")
  cluster.node(3).start()
  adoption.equal("the exits", adoption.outcome(), "")
  scene.must("the tier is shared", adoption.sharedPart("tiered") > 0.5)
  adoption.read()
}

/** No batch's checksum covers its epoch, so the import recovers all records. */
const recoveredImport: AdoptionSteps = (scene, adoption) => {
  const pack = adoption.store.objects.get(keyOf(TIMELINE, "packs", adoption.logs.at(-1)!.extents[1]!.pack))!
  setPartitionLeaderEpoch(pack, 0, 1_000)
  adoption.restore()
  adoption.includes(adoption.warnings, "Its records of plain-0 were recovered")
  adoption.equal("the shared part", adoption.sharedPart("plain"), 0)
  scene.must("the tier is shared", adoption.sharedPart("tiered") > 0.5)
  adoption.read()
}

const newerConfig: AdoptionSteps = (scene, adoption) => {
  adoption.restore()
  scene.ask("a config", (kafka) => configure(kafka, "tiered", { "remote.log.skip.damaged": true }))
  adoption.write()
  adoption.destroy()
  adoption.copy.objects.clear()
  adoption.restore({ archive: adoption.copy.location })
  adoption.read()
}

const anotherPoint: AdoptionSteps = (scene, adoption) => {
  adoption.restoreHalf()
  adoption.destroy()
  adoption.restoreHalf()
  adoption.restore({ restore: { atMs: POINT_MS } })
  adoption.logs = adoption.logs.slice(0, -1)
  adoption.read()
  adoption.equal("the end of the later topic", scene.partition(1, "plain")!.logEndOffset, 0)
  // Without a write, the newest point would still be that of the parent.
  adoption.write()
  scene.must("the tier is shared", adoption.sharedPart("tiered") > 0)
}

const anotherArchive: AdoptionSteps = (_, adoption) => {
  const { copy, logs } = adoption
  copy.objects.delete(keyOf(TIMELINE, "packs", logs[0]!.extents[1]!.pack))
  adoption.restoreHalf()
  adoption.restore({ archive: copy.location })
  adoption.equal("the shared part", adoption.sharedPart("tiered", copy), 0)
  adoption.read()
}

const withoutLimits: AdoptionSteps = (scene, adoption) => {
  adoption.restore()
  const tierEnd = adoption.localStart()
  const configs = { "local.retention.bytes": -2, "remote.log.copy.disable": true }
  scene.ask("a config", (kafka) => configure(kafka, "tiered", configs))
  adoption.write()
  adoption.destroy()
  adoption.restore()
  adoption.equal("the local start", adoption.localStart(), tierEnd)
  adoption.read()
}

const sweptParent: AdoptionSteps = (scene, adoption) => {
  const { store } = adoption
  store.fault = ({ operation }, perform) => (operation === "put" ? storeFailure("unavailable") : perform)
  adoption.restart({ restore: { atMs: POINT_MS } })
  scene.pass(12_000)
  adoption.includes(adoption.warnings, "The restore has to wait until its timeline")
  const [first, second] = [...store.objects.keys()].filter((key) => key.includes("/journal/"))
  store.objects.set(second!.replace("journal", "checkpoints"), store.objects.get(second!)!)
  store.objects.delete(first!)
  store.fault = undefined
  adoption.includes(adoption.outcome(), "The point has expired")
}

const damagedTier: AdoptionSteps = (scene, adoption) => {
  const lost = [adoption.logs[1]!, adoption.logs.at(-1)!].map((log) => ({ log, ...log.extents[1]! }))
  adoption.restoreHalf()
  for (const { pack } of lost) adoption.store.objects.get(keyOf(TIMELINE, "packs", pack))!.fill(0)
  adoption.restart()
  const offsets = `offsets ${lost[0]!.baseOffset} to ${lost[0]!.endOffset - 1} of tiered-1`
  const error = adoption.outcome()
  for (const part of [offsets, "--restore-skip-damaged"]) adoption.includes(error, part)
  adoption.restore({ restore: { skipsDamaged: true } })
  adoption.includes(adoption.warnings, `Skipped ${offsets}`)
  adoption.logs = adoption.logs.map((log) => {
    const { baseOffset = 0, endOffset = 0 } = lost.find((one) => one.log === log) ?? {}
    return { ...log, committed: log.committed.filter((offset) => offset < baseOffset || offset >= endOffset) }
  })
  scene.until("the status names the damage", () => JSON.stringify(adoption.status.warnings ?? []).includes("tiered-1"))
  adoption.read()
}

export const ADOPTION_SCENES: ReadonlyArray<Play> = [
  adoptionScene("a restored node continues on the packs and pages of its point", 1, inherited),
  adoptionScene("a restored cluster continues on the packs and pages of its point", 3, inherited),
  adoptionScene("a restored node continues on the packs of an archive of format 1", 1, inherited, 1),
  adoptionScene("chained restores survive merges and the expiry of their parents", 1, chained, 2),
  adoptionScene("a read-only restore serves the tier, writes nothing, and can be made writable", 3, rehearsed),
  adoptionScene(
    "a node inherits its tier in spite of a crash",
    1,
    crashing((ms) => 1.25 * ms + 1)
  ),
  adoptionScene(
    "a cluster inherits its tier in spite of a crash",
    3,
    crashing((ms) => 2 * ms + 30)
  ),
  adoptionScene("a restore continues after its tiered topic was rejected", 3, forgottenSetting),
  adoptionScene("an inherited tier with a config of the newest format is copied to another archive", 3, newerConfig),
  adoptionScene("a cluster inherits its tier although a node is absent", 3, lateNode),
  adoptionScene("a restored node does not continue on a pack that its import found damaged", 1, recoveredImport),
  adoptionScene("an inheritance can be abandoned, or discarded for another point", 1, anotherPoint),
  adoptionScene("a restore does not depend on the packs in a copy of its archive", 1, anotherArchive),

  adoptionScene("a tier without a local retention is restored as it was", 1, withoutLimits),
  adoptionScene("a restore fails if its point expires before its tier is claimed", 1, sweptParent),
  adoptionScene("a restore reports the damage in a tier that it inherits", 1, damagedTier)
]
