/** Tiers whose extents are sealed into tiny pages. */
import { deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { levelOf } from "@chronik-effect/core/archive/Pages.ts"
import type { OpenedLog } from "../archive/ArchiveReader.ts"
import { archiveScene } from "../archive/ArchiveScene.ts"
import { TIERED } from "../tier/TierClients.ts"
import { fetchAt } from "../tier/TierReads.ts"
import { BATCH_BYTES, TierScene, type TierSteps } from "../tier/TierScene.ts"
import type { Play } from "./Scene.ts"

const OPTIONS = { archiveLagMs: 100, pageExtents: 2, mergeInterval: 1_000 }

const pageScene = (name: string, nodes: number, play: TierSteps): Play =>
  archiveScene(name, nodes, (scene, archive) => play(scene, new TierScene(scene, archive)), OPTIONS)

const archivedOf = ({ archive, log }: TierScene): OpenedLog => archive.newest!.logs.get(`${log.written.topicId}/0`)!

const untilSealed = (tier: TierScene): void =>
  tier.archive.until(() => {
    const { root, extents } = archivedOf(tier)
    return root.length <= 2 * Math.log2(extents.length + 1) && root[0] === extents[0]
      ? undefined
      : `the root has the levels ${root.map(levelOf)}`
  })

const failoverWhileSealing: TierSteps = (scene, tier) => {
  const { controller } = scene
  tier.create([scene.othersThan(controller)[0]!])
  tier.writeExtents(12)
  tier.readFrom(0)
  tier.archive.hold(controller, "put", "/pages/", () => tier.write())
  scene.cluster.node(controller).crash("killed")
  tier.archive.store.release()
  tier.writeExtents(4)
  tier.deleteBelow(6)
  tier.archive.sync()
  untilSealed(tier)
  tier.readFrom(6)
}

const offloadedAtOnce: TierSteps = (scene, tier) => {
  tier.create([1], { "local.retention.bytes": -2 })
  const writer = tier.archive.writer(2)
  for (const commits of [false, false, true, false, false, false, true, false]) {
    for (let i = 0; i < 3; i++) {
      scene.ask("a record", (kafka) => writer.send(kafka, TIERED, tier.record()))
      tier.archive.sync()
    }
    scene.ask("its marker", (kafka) => writer.end(kafka, commits))
  }
  tier.configure({ "local.retention.bytes": 0 })
  untilSealed(tier)
  for (let offset = 0; offset < tier.log.tier!.endOffset; offset++)
    scene.ask("a batch", (kafka) => fetchAt(tier, kafka, tier.log, 1, { offset, isolationLevel: 1, maxBytes: 1 }))
  tier.readFrom(0)
}

const sparseBelowPages: TierSteps = (scene, tier) => {
  const { archive } = tier
  tier.create([1])
  archive.create("other", [[1]])
  for (let i = 0; i < 12; i++) {
    archive.put("other", "x".repeat(BATCH_BYTES))
    tier.writeExtents(1)
  }
  untilSealed(tier)
  const { root, extents } = archivedOf(tier)
  const shared = extents.filter((one) => one.packBytes > 2 * one.bytes && !root.includes(one)).map(({ pack }) => pack)
  scene.must("pages list extents in shared packs", shared.length > 4)
  scene.ask("a deletion", (kafka) => deleteTopic(kafka, "other"))
  archive.until(() => [...archive.store.objects.keys()].find((key) => shared.some((pack) => key.endsWith(pack))))
  untilSealed(tier)
  tier.readFrom(0)
}

export const PAGE_SCENES: ReadonlyArray<Play> = [
  pageScene("a leader reads the pages of an archiver that died while it sealed", 3, failoverWhileSealing),
  pageScene("an idle node seals transactions that it has offloaded at once", 1, offloadedAtOnce),
  pageScene("an idle node frees the sparse packs below its pages", 1, sparseBelowPages)
]
