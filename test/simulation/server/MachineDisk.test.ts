import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { Kernel } from "../kernel/Kernel.ts"
import { MachineDisk } from "./MachineDisk.ts"
import { SimProcess } from "./SimProcess.ts"

const TIMES = { fsyncMs: 4, fsyncJitterMs: 0, fsyncTailChance: 0, fsyncTailMs: 0 }

/** A disk whose syncs take 4 ms, with one process that uses it. */
const make = () => {
  const kernel = new Kernel(1, drawOptions(1))
  const process = new SimProcess(kernel, { machine: 0, random: new Prng(1), clockRate: 1 })
  const machine = new MachineDisk(kernel, new Prng(1), TIMES)
  const disk = new SimulatedDisk(1)
  machine.serve(disk, process)
  const ended: Array<string> = []
  const sync = (name: string) => disk.later("datasync", () => void ended.push(`${name} at ${kernel.nowMs()}`))
  const pass = (ms: number) => void kernel.run(kernel.nowMs() + ms, 1_000, () => undefined)
  return { machine, process, ended, sync, pass }
}

describe("a simulated host's disk", () => {
  it("applies a change of speed to syncs in progress", () => {
    const { machine, ended, sync, pass } = make()
    machine.slowDown(100)
    sync("a")
    pass(200)
    machine.slowDown(1)
    pass(10)
    expect(ended).toEqual(["a at 202"])
  })

  it("finishes syncs in progress soon after it becomes healthy", () => {
    const { machine, process, ended, sync, pass } = make()
    machine.slowDown(10_000)
    sync("a")
    pass(1)
    sync("b")
    pass(1)
    expect([ended, process.diskCalls]).toEqual([[], 2])
    machine.calm()
    pass(1)
    expect(ended).toEqual(["a at 3", "b at 3"])
    expect(process.diskCalls).toBe(0)
    pass(50_000)
    expect(ended).toHaveLength(2)
  })
})
