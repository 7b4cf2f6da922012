import * as fc from "fast-check"
import { expect, test } from "vitest"
import { AcknowledgeType } from "../../src/share/Acknowledgements.ts"
import { decodeDeliveryState, encodeDeliveryState, lagOf } from "../../src/share/DeliveryState.ts"
import { type Ack, LeaderDriver } from "./LeaderDriver.ts"

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const LIMIT = 4

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("fetch", "fetch", "fetch", "ack", "ack", "expire", "disconnect", "failover"),
    who: fc.nat(2),
    maxRecords: fc.integer({ min: 1, max: 20 }),
    maxBytes: fc.integer({ min: 1, max: 200 }),
    batchSize: fc.integer({ min: 1, max: 9 }),
    isRecordLimit: fc.boolean(),
    types: fc.array(fc.constantFrom(ACCEPT, RELEASE, RELEASE, REJECT, undefined), { minLength: 1, maxLength: 5 })
  }),
  { maxLength: 80, size: "max" }
)
type Step = typeof steps extends fc.Arbitrary<Array<infer S>> ? S : never

/** Keeps one entry per unfinished offset, and checks each delivery against it. */
function check(sizes: ReadonlyArray<number>, history: ReadonlyArray<Step>) {
  const driver = new LeaderDriver(sizes, { deliveryCountMax: LIMIT, recordLocksMax: 12, deadLetterTopic: "dlq.x" })
  const open = new Map<number, { count: number; holder: number }>()
  const dead: Array<number> = []
  for (const { firstOffset, lastOffset, isDeliverable } of driver.log.batches)
    for (let offset = firstOffset; isDeliverable && offset <= lastOffset; offset++)
      open.set(offset, { count: 0, holder: -1 })
  const join = (who: number) => {
    const member = driver.member(`m${who}`)
    member.take(0)
    return member
  }
  let members = [0, 1, 2].map(join)
  const heldBy = (who?: number) => [...open].filter(([, { holder }]) => holder >= 0 && holder === (who ?? holder))
  const settle = (offset: number, type: number) => {
    const record = Object.assign(open.get(offset)!, { holder: -1 })
    if (type === RELEASE && record.count < LIMIT) return
    open.delete(offset)
    if (type !== ACCEPT) dead.push(offset)
  }
  const run = ({ kind, who, types, ...limits }: Step) => {
    if (kind === "fetch") {
      const before = heldBy(who).length
      for (const range of members[who]!.fetch(limits).result!.partitions[0]?.acquired ?? []) {
        for (let offset = range.firstOffset; offset <= range.lastOffset; offset++) {
          expect(open.get(offset)).toEqual({ count: range.deliveryCount - 1, holder: -1 })
          open.set(offset, { count: range.deliveryCount, holder: who })
        }
      }
      if (limits.isRecordLimit) expect(heldBy(who).length - before).toBeLessThanOrEqual(limits.maxRecords)
    } else if (kind === "ack") {
      const acks = heldBy(who)
        .map(([offset]): Ack => [offset, offset, types[offset % types.length]!])
        .filter((ack) => ack[2])
      expect(members[who]!.ack(...acks).text).toBe("ok")
      for (const [offset, , type] of acks) settle(offset, type!)
    } else if (kind === "failover") {
      for (const [offset, { count }] of heldBy()) open.set(offset, { count: count - 1, holder: -1 })
      driver.failOver()
      members = [0, 1, 2].map(join)
    } else {
      for (const [offset] of heldBy(kind === "expire" ? undefined : who)) settle(offset, RELEASE)
      if (kind === "expire") driver.run(30_000)
      else members[who]!.disconnect()
      members[who] = join(who)
    }
  }
  for (const step of history) run(step)
  const drain = { who: 0, maxRecords: 99, maxBytes: 999, batchSize: 99, isRecordLimit: false, types: [ACCEPT] }
  run({ ...drain, kind: "expire" })
  for (let left = open.size; left >= 0; left--) for (const kind of ["fetch", "ack"] as const) run({ ...drain, kind })
  expect([open.size, lagOf(driver.log.stored, 0, driver.log.endOffset())]).toEqual([0, 0])
  expect(driver.deadLetters).toEqual(dead)
}

test("every record has one holder and exact counts, and ends accepted or as one dead letter", async () => {
  await fc.assert(fc.property(fc.array(fc.constantFrom(1, 2, 7, 15, -1, -3), { maxLength: 12 }), steps, check), {
    numRuns: 200
  })
})

test("the stored form of a state is fixed, and holds large and unordered offsets", () => {
  const state = {
    leaderEpoch: -1,
    nextOffset: 2 ** 40,
    redelivered: 1,
    deadLettered: 2,
    discarded: 3,
    deleted: 0,
    unfinished: [{ firstOffset: 5, lastOffset: 6, deliveryCount: 1 }],
    deadLetters: [
      { firstOffset: 9, lastOffset: 9, deliveryCount: 5, cause: "exhausted" },
      { firstOffset: 1, lastOffset: 2, deliveryCount: 1, cause: "rejected" }
    ]
  } as const
  const bytes = encodeDeliveryState(state)
  expect(Buffer.from(bytes).toString("hex")).toBe("01808080808040020406020a04020412020a020f040200")
  expect(decodeDeliveryState(bytes)).toEqual(state)
  expect(encodeDeliveryState({ ...state, deleted: 4 })).toEqual(Uint8Array.of(...bytes, 8))
  expect(encodeDeliveryState({ ...state, skippedTo: 3 })).toEqual(Uint8Array.of(...bytes, 0, 6))
  expect(decodeDeliveryState(Uint8Array.of(...bytes, 0, 6))).toEqual({ ...state, skippedTo: 3 })
  expect(() => decodeDeliveryState(bytes.subarray(0, -1))).toThrow("truncated")
})
