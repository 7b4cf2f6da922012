/** `Member` and `Membership` in `MemberModel.ts`. `SEED=7 RUNS=2000` tries other runs. */
import { describe, expect, it } from "vitest"
import { COMMIT, HANDLER_MS_MAX, HEARTBEAT, MemberModel, TIMEOUT_MS } from "./MemberModel.ts"
import { INTERVAL_MS, PARTITIONS, SESSION_MS } from "./ModelCoordinator.ts"

const RUNS = Number(process.env.RUNS ?? 25)
const SEEDS = Array.from({ length: RUNS }, (_, run) => Number(process.env.SEED ?? 1) * 100_000 + run)
const STEPS = 40
const INSTANCES_MAX = 5

const endsOf = ({ handled }: MemberModel) => handled.map(({ length }) => length)

function scale(model: MemberModel): void {
  const { random, instances } = model
  if (instances.size === 0 || (instances.size < INSTANCES_MAX && random.chance(0.6))) model.start()
  else if (random.chance(0.7)) model.leave(random.pick([...instances]))
  else random.pick([...instances]).fails = true
}

/** Returns a function that ends the lasting faults. */
function faultyNetwork(model: MemberModel): { strike: () => void; end: () => void } {
  const { random, coordinator, instances, fateOf: healthy } = model
  const lossRate = random.pick([0, 0.05, 0.3])
  let outageEndMs = 0
  model.fateOf = () => {
    const delayMs = random.between(1, random.chance(0.05) ? 1_500 : 30)
    const isSilent = random.chance(0.1)
    if (model.nowMs < outageEndMs) return { delayMs, isSilent, loses: "request" }
    return { delayMs, isSilent, loses: random.chance(lossRate) ? random.pick(["request", "response"]) : undefined }
  }
  const faults = [
    () => coordinator.restart(),
    () => instances.size > 0 && model.crash(random.pick([...instances])),
    () => instances.size > 0 && model.change(() => coordinator.evict(random.pick([...instances]).id)),
    () => {
      outageEndMs = model.nowMs + random.below(2 * SESSION_MS)
    }
  ]
  return {
    strike: () => void random.pick(faults)(),
    end: () => {
      model.fateOf = healthy
    }
  }
}

/** The group shares all partitions evenly, works on each with few requests, and commits everything when it stops. */
function expectLive(model: MemberModel): void {
  model.start()
  model.pass(2 * (SESSION_MS + TIMEOUT_MS + HANDLER_MS_MAX))
  model.handlerMs = () => 100
  model.pass(HANDLER_MS_MAX)
  const [before, { requests }] = [model.coordinator.offsets, model.counts]
  model.pass(INTERVAL_MS)
  expect(model.coordinator.offsets.filter((offset, at) => offset > before[at]!)).toHaveLength(PARTITIONS.length)
  expect(model.counts.requests - requests).toBeLessThanOrEqual(7 * model.instances.size)
  const shares = Array.from(model.instances, ({ runs }) => runs.size)
  expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1)
  for (const instance of [...model.instances]) model.leave(instance)
  model.pass(INTERVAL_MS)
  expect([model.instances.size, model.coordinator.members]).toEqual([0, []])
  expect(model.coordinator.offsets).toEqual(endsOf(model))
}

function eachSeed(run: (model: MemberModel) => void): Array<MemberModel["counts"]> {
  return SEEDS.map((seed) => {
    const model = new MemberModel(seed)
    try {
      run(model)
      for (const instance of [...model.instances]) if (instance.fails) model.leave(instance)
      expectLive(model)
    } catch (cause) {
      throw new Error(`Seed ${seed} at ${model.nowMs} ms: ${cause}`, { cause })
    }
    return model.counts
  })
}

const pause = (model: MemberModel) => model.pass(model.random.below(model.random.pick([50, 1_000, 4_000])))

describe("members of a group", () => {
  it("repeat nothing through joins, leaves, failing handlers and restarts of the coordinator", () => {
    const all = eachSeed((model) => {
      for (let step = 0; step < STEPS; step++) {
        if (model.random.chance(0.1)) model.coordinator.restart()
        else scale(model)
        pause(model)
      }
    })
    expect(all.filter(({ repeats, lost }) => repeats + lost > 0)).toEqual([])
  })

  it("lose nothing through lost messages, outages, evictions and crashes", () => {
    const all = eachSeed((model) => {
      const faults = faultyNetwork(model)
      for (let step = 0; step < STEPS; step++) {
        if (model.random.chance(0.25)) faults.strike()
        else scale(model)
        pause(model)
      }
      faults.end()
    })
    expect(all.some(({ repeats, lost }) => repeats > 0 && lost > 0)).toBe(true)
  })
})

describe("a member", () => {
  const working = () => {
    const model = new MemberModel(1)
    model.handlerMs = () => 100
    const instance = model.start()
    model.pass(INTERVAL_MS + 500)
    return { model, instance, tags: () => instance.notices.map(({ _tag }) => _tag) }
  }

  it("joins again if its group was deleted", () => {
    const { model, tags } = working()
    model.wipe()
    model.pass(3 * INTERVAL_MS)
    expect(tags()).toEqual(["Lost"])
    expectLive(model)
  })

  it("commits while its heartbeats fail", () => {
    const { model } = working()
    model.fateOf = (apiKey) => ({ delayMs: 1, loses: apiKey === HEARTBEAT ? "request" : undefined })
    model.pass(SESSION_MS - 2 * INTERVAL_MS)
    expect(model.coordinator.offsets).toEqual(endsOf(model))
  })

  it("keeps its partitions while its commits fail", () => {
    const { model, tags } = working()
    model.fateOf = (apiKey) => ({ delayMs: 1, loses: apiKey === COMMIT ? "request" : undefined })
    model.pass(2 * SESSION_MS)
    expect(tags()).not.toContain("Lost")
  })

  it.each([true, false])("ends soon after the timeout if it cannot commit (silent broker: %s)", (isSilent) => {
    const { model, instance, tags } = working()
    model.fateOf = () => ({ delayMs: 1, loses: "request", isSilent })
    model.pass(INTERVAL_MS)
    model.leave(instance)
    model.pass(TIMEOUT_MS)
    expect(instance.exit).toBeUndefined()
    model.pass(1_500)
    expect(instance.exit?._tag).toBe("Success")
    expect(tags()).toEqual(["Lost", "NotLeft"])
  })
})
