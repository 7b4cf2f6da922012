/** Copies, snapshots and stale survivors of a cluster use the original's archive. */
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { readEnds } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { ForkCluster, LEDGER } from "../forks/ForkCluster.ts"
import { FORK_OPTIONS } from "../forks/ForkRun.ts"
import type { Play, Scene } from "./Scene.ts"

const OPTIONS = { ...FORK_OPTIONS, packBytes: 2_000, mergeInterval: 2, pageExtents: 2, storePageKeys: 1_000 }

const forkScene = (
  name: string,
  nodes: number,
  play: (original: ForkCluster, must: Scene["must"]) => void,
  options = OPTIONS
): Play => ({
  name,
  nodes,
  startsNodes: true,
  sets: Object.entries(options).map(([key, value]) => `${key}=${value}`),
  play: ({ kernel, must }) => {
    const original = ForkCluster.found(kernel, nodes)
    play(original, must)
    for (const site of original.family) site.kill()
    for (const site of original.family) site.mustBeWhole().kill()
  }
})

const mustAsk = (site: ForkCluster): void => {
  const choice = site.plainRestore()
  site.scene.must(`a restore asks for the timeline, but uses ${choice}`, choice.includes("Choose one with"))
}

const mustWarn = ({ scene, nodes }: ForkCluster, text: string): void => {
  const warnings = nodes.flatMap((node) => [...node.warnings]).join("\n")
  scene.must(`a warning has "${text}", but there are only: ${warnings}`, warnings.includes(text))
}

export const FORK_SCENES: ReadonlyArray<Play> = [
  forkScene("a copy of a cluster cannot delete the tier of its stopped original", 3, (original, must) => {
    const copy = original.kill().clone("copy").start().grow(1).mustServe().deleteTopic().outlive()
    const choice = original.plainRestore()
    must(`a restore warns, and takes the copy for a move: ${choice}`, choice.startsWith(`${copy.timeline} Timeline`))
    original.start().sync()
    mustAsk(original)
  }),
  forkScene("a restore asks if a copy lacks the last records of its stopped original", 1, (original) => {
    const copy = original.clone("copy")
    original.grow(2).kill()
    mustAsk(copy.start().grow(1))
  }),
  forkScene("two copies keep their tiers when the original deletes its own", 1, (original, must) => {
    for (const copy of [original.clone("copy"), original.clone("copy")])
      copy.start().grow(1).kill().start().sync().kill()
    original.deleteTopic().outlive()
    must("each copy forks once", original.timelines === 3)
  }),
  forkScene("a retired timeline keeps only what its stopped descendant uses", 1, (original, must) => {
    const { store, scene, family } = original
    const middle = original.clone("copy").start().grow(3)
    const last = middle.clone("copy").start().sync().kill()
    middle.grow(2).kill()
    family.splice(family.indexOf(middle), 1)
    const count = (folder: string) =>
      [...store.objects.keys()].filter((key) => key.startsWith(`${middle.timeline}/${folder}`)).length
    const before = count("packs")
    scene.finish("the retirement", retireTimeline(store, middle.timeline))
    original.deleteTopic().outlive()
    must("the timeline has expired", count("checkpoints") === 0 && count("packs") < before)
    last.mustBeWhole()
  }),
  forkScene("an idle original keeps its tier when a block-level snapshot takes its timeline", 1, (original, must) => {
    const snapshot = original.outlive().clone("snapshot").start().deleteTopic().sync().outlive()
    must("the snapshot has written first", snapshot.timeline === original.timeline)
    mustAsk(original)
  }),
  forkScene("a snapshot that is one expired entry behind its original forks", 1, (original, must) => {
    const snapshot = original.outlive().clone("snapshot")
    original.deleteBelow(1).outlive().kill()
    snapshot.deletedBelow = 1
    must("the snapshot forks", snapshot.start().sync().timeline !== original.timeline)
  }),
  forkScene("a cluster that moves to new disks one node at a time keeps its timeline", 3, (original, must) => {
    for (const node of [...original.nodes, original.nodes[0]!]) {
      original.kill().moveDisk(node)
      original.start().grow(1)
    }
    must("there is one timeline", original.timelines === 1)
  }),
  forkScene("a stale survivor keeps its tier after its last point has expired", 3, (original, must) => {
    const survivor = original.abort().sync().sync().clone("survivor")
    original.grow(20).deleteBelow(1).sync().outlive().kill()
    survivor.deletedBelow = 1
    survivor.start().grow(2)
    mustWarn(survivor, `Only timeline ${original.timeline} has its records of ${LEDGER}-0 (offsets 6 to 25)`)
    mustWarn(survivor, `had already deleted ${LEDGER}-0 (offsets 0 to 0)`)
    const choice = survivor.plainRestore()
    must(`a restore warns, and uses the survivor: ${choice}`, choice.startsWith(`${survivor.timeline} Timeline`))
  }),
  forkScene(
    "late copies split the extents that their original has merged",
    1,
    (original) => {
      for (let i = 0; i < 3; i++) original.abort().sync().sync().clone("copy")
      original.grow(40).outlive()
    },
    { ...OPTIONS, pageExtents: 128, packBytes: 30_000 }
  ),
  forkScene("a recovered node cannot delete the tier of a majority that returns", 3, (original) => {
    original.kill().clone("survivor").start().deleteTopic().outlive()
  }),
  forkScene("a read-only snapshot changes nothing, and forks when it may write", 1, (original) => {
    const rehearsal = original.outlive().kill().clone("snapshot")
    rehearsal.setReadOnly(true).start().write().outlive().mustServe().kill()
    rehearsal.setReadOnly(false).mustBeWhole().deleteTopic().outlive()
  }),
  forkScene("a read-only copy serves its tier after its last point has expired", 1, (original) => {
    const rehearsal = original.clone("copy")
    original.grow(20).outlive()
    rehearsal.setReadOnly(true).start().mustServe().kill().setReadOnly(false)
  }),
  forkScene("a fork that crashes at each of its writes leaves one timeline and no open claim", 1, (original, must) => {
    const copy = original.clone("copy")
    const { store, scene } = copy
    original.kill()
    for (const folder of ["timelines/", "/journal/", "/checkpoints/"]) {
      let hasFailed = false
      store.faults.add(({ call, key }) => {
        hasFailed ||= call === "put" && key.includes(folder)
        return hasFailed ? "down" : undefined
      })
      copy.launch()
      scene.until(`the copy writes to ${folder}`, () => hasFailed)
      copy.kill().store.release()
    }
    copy.start().sync()
    must("the claim has ended", scene.finish("the root", readEnds(store, copy.timeline)).root !== undefined)
    must("the copy forks once", original.timelines === 2)
  })
]
