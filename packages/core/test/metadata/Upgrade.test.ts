import { expect, it } from "vitest"
import { Prng } from "../../src/base/Prng.ts"
import { checkAdmission } from "../../src/metadata/Admission.ts"
import type { Command, RaiseFormat } from "../../src/metadata/Command.ts"
import { emptyImage, FORMAT_BASE, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decideUpgrade, type NodeRelease, type UpgradeDecision, upgradeObstacles } from "../../src/metadata/Upgrade.ts"
import type { Member } from "../../src/raft/Entry.ts"

const NODES = [1, 2, 3]
const memberOf = (node: number): Member => ({ node, directoryId: `d${node}` })

/** Nodes that start and stop with any release. Their responses and the decisions may be delayed. */
class Model {
  image: MetadataImage = emptyImage("c").with({ format: FORMAT_BASE })
  readonly running = new Map<number, NodeRelease>()
  #starts = 0

  apply(command: Command): void {
    this.image = replay(this.image, command, this.image.offset).image
  }

  start(nodeId: number, format: number, holdsUpgrade = false): void {
    this.running.set(nodeId, { version: "1", format, directoryFormat: this.image.format, holdsUpgrade })
    const { directoryId } = memberOf(nodeId)
    this.apply({ _tag: "RegisterNode", nodeId, incarnation: ++this.#starts, directoryId, endpoints: [], rack: null })
  }

  stop(nodeId: number): void {
    if (!this.running.delete(nodeId)) return
    this.apply({ _tag: "FenceNode", nodeId, incarnation: this.image.brokers.get(nodeId)!.incarnation, fenced: true })
  }

  /** `between` runs after each response. Node 3 is a learner. */
  decide(isRequested: boolean, between: () => void = () => {}): UpgradeDecision {
    const { image } = this
    const survey = new Map<number, NodeRelease | undefined>()
    for (const node of NODES) {
      const release = this.running.get(node)
      survey.set(node, release)
      between()
    }
    const configuration = { voters: [1, 2].map(memberOf), learners: [memberOf(3)] }
    return decideUpgrade({ image, configuration, survey, isRequested })
  }
}

it("raises the format only if every member runs a release that supports it, and nothing holds", () => {
  const counts = { raised: 0, overridden: 0, outdated: 0 }
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Prng(seed)
    const model = new Model()
    const delayed: Array<{ readonly command: RaiseFormat; readonly isRequested: boolean }> = []
    const disturb = (): void => {
      if (random.below(6) > 0) return
      const node = NODES[random.below(NODES.length)]!
      if (random.below(6) === 0) model.stop(node)
      else model.start(node, model.image.format + [0, 1, 1, 1, 1, 2][random.below(6)]!, random.below(4) === 0)
    }
    for (let step = 0; step < 100; step++) {
      const isRequested = random.below(4) === 0
      const { command } = model.decide(isRequested, disturb)
      if (command !== undefined) delayed.push({ command, isRequested })
      const [due] = delayed.splice(random.below(delayed.length + 1), 1)
      if (due === undefined) continue
      const before = model.image.format
      if (checkAdmission(model.image, due.command) === undefined) model.apply(due.command)
      else counts.outdated++
      if (model.image.format === before) continue
      const releases = [...model.running.values()]
      const isHeld = releases.some(({ holdsUpgrade }) => holdsUpgrade)
      expect(model.image.format, `seed ${seed}`).toBeGreaterThan(before)
      expect(
        releases.filter(({ format }) => format >= model.image.format),
        `seed ${seed}`
      ).toHaveLength(NODES.length)
      expect(isHeld && !due.isRequested, `seed ${seed}`).toBe(false)
      counts[isHeld ? "overridden" : "raised"]++
    }
    const format = model.image.format + 1
    for (const node of NODES) model.start(node, format)
    const { command } = model.decide(false)
    expect(command, `seed ${seed}`).toMatchObject({ format })
    expect(checkAdmission(model.image, command!)).toBeUndefined()
  }
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(50)
})

it("names an older node, and a learner that has not registered", () => {
  const model = new Model()
  model.start(1, 21, true)
  model.start(2, FORMAT_BASE)
  const { status, command } = model.decide(true)
  expect(command).toBeUndefined()
  expect(status).toEqual({ state: "held", format: 20, targetFormat: 21, older: [2], unknown: [3], heldBy: [1] })
  expect(upgradeObstacles(status)).toEqual([
    "Node 2 runs an older release. Upgrade it.",
    "Node 3 is down, still starting or out of disk space. Bring it back, or remove it."
  ])
})

it("never lowers the format, and reports no hold after the upgrade", () => {
  const model = new Model()
  for (const format of [22, 21]) model.apply({ _tag: "RaiseFormat", format, surveyedAt: 0 })
  for (const node of NODES) model.start(node, 22, true)
  expect(model.decide(true)).toEqual({
    status: { state: "none", format: 22, targetFormat: 22, older: [], unknown: [], heldBy: [] }
  })
})
