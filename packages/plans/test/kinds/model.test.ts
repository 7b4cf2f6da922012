/**
 * Makes and applies plans in seeded orders, between traffic and other operators' changes. After each step, a real broker
 * must agree with a model that knows nothing of a plan's basis.
 */

import type { Change, ChangePlan as Plan } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it } from "vitest"
import { ATTEMPTS_MAX, Attempts } from "../../src/engine/Attempts.ts"

const broker = await startBroker()
const admin = broker.adminClient
afterAll(() => broker.close())

const SEEDS = 5
const STEPS = 100
const RETENTIONS = ["86400000", "172800000"]

interface Model {
  readonly generation: number
  readonly start: number
  readonly end: number
  readonly retention: string
  readonly committed: number
}

interface Intent {
  readonly change: Change
  /** The count of the plan's first effect. */
  readonly count: number
  readonly dependsOn?: keyof Model
  readonly outcome: (now: Model) => Partial<Model>
}

type Pending = Intent & { readonly plan: Plan; readonly before: Model; isApplied: boolean }

function intentOf(random: Prng, topic: string, { start, end, committed }: Model): Intent {
  const retention = random.pick(RETENTIONS)
  const reset = (to: "earliest" | "latest" | { shift: number }, offset: number): Intent => ({
    change: { call: "resetGroup", group: topic, to },
    count: Math.abs(offset - Math.max(start, committed)),
    dependsOn: "committed",
    outcome: (now) => ({ committed: Math.max(offset, now.start) })
  })
  return random.pick<Intent>([
    { change: { call: "deleteTopic", topic }, count: end - start, outcome: () => ({}) },
    {
      change: { call: "deleteRecords", topic, partition: 0 },
      count: end - start,
      outcome: (now) => ({ start: Math.max(now.start, end) })
    },
    {
      change: { call: "alterConfigs", kind: "topic", name: topic, set: { "retention.ms": retention } },
      count: 0,
      dependsOn: "retention",
      outcome: () => ({ retention })
    },
    reset("earliest", start),
    reset("latest", end),
    reset({ shift: 1 }, Math.min(end, Math.max(start, committed + 1)))
  ])
}

const commit = (topic: string, offset: number) =>
  admin.resetGroup({ group: topic, to: { offset }, topics: [{ topic }] })

async function create(topic: string, generation: number): Promise<Model> {
  await admin.createTopic({ topic, configs: { "retention.ms": RETENTIONS[0]! } })
  await commit(topic, 0)
  return { generation, start: 0, end: 0, retention: RETENTIONS[0]!, committed: 0 }
}

const outcomeOf = (plan: Plan): Promise<string> =>
  admin.applyPlan({ ...plan, yes: true }).then(
    ({ repeated }) => (repeated ? "repeated" : "applied"),
    ({ code, message }) => (code === "STALE_PLAN" ? "stale" : message)
  )

async function run(seed: number, reached: Set<string>): Promise<void> {
  const [random, topic] = [new Prng(seed), `model-${seed}`]
  const plans: Array<Pending> = []
  let model = await create(topic, 0)
  for (let step = 0; step < STEPS; step++) {
    const [action, where] = [random.below(10), `seed ${seed}, step ${step}`]
    if (action < 3 || plans.length === 0) {
      const intent = intentOf(random, topic, model)
      const plan = await admin.plan(intent.change)
      expect(plan.effects[0]?.count ?? 0, where).toBe(intent.count)
      plans.push({ ...intent, plan, before: model, isApplied: false })
    } else if (action < 5) {
      await admin.produce({ topic, records: [{ value: "a" }] })
      model = { ...model, end: model.end + 1 }
    } else if (action < 6) {
      model = { ...model, committed: random.between(model.start, model.end) }
      await commit(topic, model.committed)
    } else {
      const pending = random.pick(plans.slice(-5))
      const { plan, before, dependsOn = "generation" } = pending
      const isStale = before.generation !== model.generation || before[dependsOn] !== model[dependsOn]
      const expected = pending.isApplied ? "repeated" : isStale ? "stale" : "applied"
      const clicks = await Promise.all([outcomeOf(plan), outcomeOf(plan)])
      expect(clicks.sort(), where).toEqual([expected, expected === "stale" ? "stale" : "repeated"])
      reached.add(`${plan.change.call} ${expected}`)
      if (expected === "applied") {
        pending.isApplied = true
        model =
          plan.change.call === "deleteTopic"
            ? await create(topic, model.generation + 1)
            : { ...model, ...pending.outcome(model) }
      }
    }
    const [{ partitions, configs }, { positions }] = [await admin.topic({ topic }), await admin.group({ group: topic })]
    const { startOffset: start, endOffset: end } = partitions[0]!
    expect(model, where).toMatchObject({
      start,
      end,
      retention: configs["retention.ms"],
      committed: positions[0]?.committed
    })
  }
}

it("applies exactly what a plan showed, once, unless its basis has changed", { timeout: 180_000 }, async () => {
  const reached = new Set<string>()
  for (let seed = 1; seed <= SEEDS; seed++) await run(seed, reached)
  expect([...reached], "each of four calls is applied, repeated and stale").toHaveLength(12)
})

it("remembers only the latest attempts", () => {
  const attempts = new Attempts(1, "a")
  for (let key = 0; key <= ATTEMPTS_MAX; key++) attempts.begin(String(key))
  attempts.finish("0", null)
  expect([attempts.find("0"), attempts.find("1")]).toEqual([undefined, { _tag: "Begun" }])
})

it("trusts its own plans at any age, and those of another node for five minutes", () => {
  const [own, other] = [new Attempts(1, "a"), new Attempts(2, "b")]
  const id = own.nextId(0)
  expect([own.mayHaveMissed(id, 1e9), other.mayHaveMissed(id, 300_000), other.mayHaveMissed(id, 300_001)]).toEqual([
    false,
    false,
    true
  ])
})
