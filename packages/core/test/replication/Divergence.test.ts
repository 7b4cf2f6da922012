import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { AppendRequest, EpochStartRecord } from "../../src/replication/AppendRequest.ts"
import {
  containsPrevious,
  hintFor,
  isWellFormed,
  lastAgreed,
  nextProbePosition
} from "../../src/replication/Divergence.ts"
import type { OffsetAndEpoch } from "../../src/replication/OffsetAndEpoch.ts"
import { ReplicaLog } from "../../src/replication/ReplicaLog.ts"

const at = (epoch: number, offset: number): OffsetAndEpoch => ({ epoch, offset })
const markersOf = (text: string): ReadonlyArray<EpochStartRecord> =>
  text === ""
    ? []
    : text.split(" ").map((one) => {
        const [epoch, offset] = one.split("@").map(Number)
        return { epoch: epoch!, offset: offset!, unclean: false }
      })

const logOf = (markers: string, logEndOffset: number, logStartOffset = 0, highWatermark = logStartOffset) =>
  new ReplicaLog<string>(
    { markers: markersOf(markers), logStartOffset, logEndOffset, highWatermark, promised: 0 },
    1000,
    () => undefined
  )

const frameOf = (
  previous: OffsetAndEpoch,
  markers: string,
  endOffset: number,
  more: Partial<AppendRequest<string>> = {}
): AppendRequest<string> => {
  const list = markersOf(markers)
  const epoch = list.at(-1)?.epoch ?? previous.epoch
  const replica = { node: 0, directoryId: "a" }
  return {
    _tag: "Frame",
    topicId: "t",
    partition: 0,
    from: replica,
    to: replica,
    epoch: 9,
    previous,
    end: at(epoch, endOffset),
    markers: list,
    batches: [],
    logStartOffset: 0,
    logStartEpoch: 0,
    highWatermark: 0,
    heldByAll: 0,
    uncleanEpoch: -1,
    bulk: false,
    startState: undefined,
    session: 1,
    ...more
  }
}

const agreement = (log: ReplicaLog<string>, frame: AppendRequest<string>) => {
  const { agreed, contradicted } = lastAgreed(log, frame)
  return `(${agreed.epoch},${agreed.offset})${contradicted ? " contradicted" : ""}`
}

describe("Divergence", () => {
  it("finds the first conflicting entry, counting epoch start records as entries (rule 2)", () => {
    const log = logOf("0@0 1@5 3@8", 10)
    // Prefixes, wherever they end.
    expect(agreement(log, frameOf(at(0, 0), "", 3))).toBe("(0,3)")
    expect(agreement(log, frameOf(at(0, 2), "1@5", 7))).toBe("(1,7)")
    expect(agreement(log, frameOf(at(0, 5), "1@5", 5))).toBe("(1,5)")
    // Longer than the log.
    expect(agreement(log, frameOf(at(1, 6), "3@8", 12))).toBe("(3,10)")
    expect(agreement(log, frameOf(at(3, 10), "4@10", 10))).toBe("(3,10)")
    // An epoch that ends earlier, later, or is followed by another one.
    expect(agreement(log, frameOf(at(1, 5), "4@7", 9))).toBe("(1,7) contradicted")
    expect(agreement(log, frameOf(at(1, 5), "", 9))).toBe("(1,8) contradicted")
    expect(agreement(log, frameOf(at(1, 5), "2@8", 9))).toBe("(1,8) contradicted")
    expect(agreement(log, frameOf(at(0, 0), "4@3", 3))).toBe("(0,3) contradicted")
    expect(agreement(log, frameOf(at(3, 8), "4@8", 8))).toBe("(3,8) contradicted")
  })

  it("treats positions before its log start as held, but not unknown positions at the start", () => {
    const log = logOf("3@5", 9, 5)
    expect(containsPrevious(log, frameOf(at(1, 2), "", 4))).toBe(true)
    expect(containsPrevious(log, frameOf(at(2, 5), "", 5))).toBe(true)
    expect(containsPrevious(log, frameOf(at(4, 5), "", 5))).toBe(false)
    expect(containsPrevious(log, frameOf(at(2, 6), "", 7))).toBe(false)
    expect(containsPrevious(log, frameOf(at(1, 2), "", 4, { uncleanEpoch: 2 }))).toBe(false)
    expect(agreement(log, frameOf(at(1, 2), "", 4))).toBe("(1,4)")
    expect(agreement(log, frameOf(at(1, 2), "3@4", 7))).toBe("(3,7)")
    expect(agreement(log, frameOf(at(1, 2), "", 7))).toBe("(1,5) contradicted")
    expect(agreement(log, frameOf(at(2, 5), "4@5", 5))).toBe("(2,5) contradicted")
  })

  it("retires an epoch with each step (rule 8)", () => {
    const log = logOf("0@0 1@5 3@8", 10)
    expect(hintFor(log, at(2, 30))).toEqual(at(1, 8))
    expect(hintFor(log, at(7, 30))).toEqual(at(3, 10))
    expect(hintFor(logOf("3@5", 9, 5), at(2, 7))).toEqual(at(-1, -1))
    const { markers, start } = logOf("0@0 2@6 4@9", 20)
    expect(nextProbePosition(markers, start, 20, at(3, 10))).toEqual(at(2, 9))
    expect(nextProbePosition(markers, start, 20, at(2, 8))).toEqual(at(2, 8))
    expect(nextProbePosition(markers, start, 20, at(1, 8))).toEqual(at(0, 6))
    expect(nextProbePosition(markers, start, 20, at(-1, -1))).toEqual(at(0, 0))
    const late = logOf("2@7 4@9", 20, 7)
    expect(nextProbePosition(late.markers, late.start, 20, at(2, 3))).toEqual(at(2, 7))
  })

  it("rejects an append request that is not a valid piece of a log", () => {
    expect(isWellFormed(frameOf(at(1, 5), "2@7 3@7", 9))).toBe(true)
    expect(isWellFormed(frameOf(at(1, 5), "2@7 2@8", 9))).toBe(false)
    expect(isWellFormed(frameOf(at(1, 5), "2@4", 9))).toBe(false)
    expect(isWellFormed(frameOf(at(1, 5), "2@7", 6))).toBe(false)
    expect(isWellFormed(frameOf(at(1, 5), "", 9, { end: at(2, 9) }))).toBe(false)
    expect(isWellFormed(frameOf(at(1, 5), "", 9, { epoch: 0 }))).toBe(false)
    const batch = (baseOffset: number, endOffset: number) => ({ epoch: 1, baseOffset, endOffset, data: "x" })
    const holds = (...batches: ReadonlyArray<ReturnType<typeof batch>>) =>
      isWellFormed(frameOf(at(1, 5), "2@8", 9, { batches }))
    expect(holds(batch(5, 6), batch(7, 8))).toBe(true)
    expect(holds(batch(4, 6)), "a log may start inside of it").toBe(true)
    expect(holds(batch(5, 7), batch(6, 8)), "overlap").toBe(false)
    expect(holds(batch(8, 10)), "reaches beyond the end").toBe(false)
  })

  it("finds the common position of any two logs in as many steps as there are epochs", async () => {
    // One history of elections, of which each log saw a part. A log has epoch e if bit e of its mask is set.
    const history = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.nat(3), fc.nat(3)), {
      minLength: 1,
      maxLength: 12
    })
    await fc.assert(
      fc.property(history, (list) => {
        const make = (bit: number, index: 1 | 2) => {
          const markers: Array<EpochStartRecord> = [{ epoch: 0, offset: 0, unclean: false }]
          let end = 0
          let common = true
          for (const [i, step] of list.entries()) {
            if ((step[0] & bit) === 0) {
              common = false
              continue
            }
            // An epoch has the same content in two logs only if everything before it matches. Otherwise it is a
            // different epoch.
            const epoch = common && step[0] === 3 ? 3 * i + 1 : 3 * i + 1 + bit
            if (step[0] !== 3) common = false
            markers.push({ epoch, offset: end, unclean: false })
            end += step[epoch === 3 * i + 1 ? 1 : index]
          }
          return new ReplicaLog<string>(
            { markers, logStartOffset: 0, logEndOffset: end, highWatermark: 0, promised: 0 },
            1000,
            () => undefined
          )
        }
        const leader = make(1, 1)
        const follower = make(2, 2)
        let previous = leader.end
        let steps = 0
        while (!containsPrevious(follower, frameOf(previous, "", previous.offset))) {
          const next = nextProbePosition(leader.markers, leader.start, leader.end.offset, hintFor(follower, previous))
          expect(next.epoch < previous.epoch || next.offset < previous.offset).toBe(true)
          previous = next
          expect(++steps).toBeLessThanOrEqual(list.length + 1)
        }
        expect(leader.contains(previous)).toBe(true)
      })
    )
  })
})

it.each([
  ["0@0 1@5 2@5", "2@5"],
  ["0@0 2@5", "1@5 2@5"]
])("an evicted empty epoch is no conflict between the log %s and the request %s", (log, request) => {
  expect(lastAgreed(logOf(log, 9), frameOf(at(0, 3), request, 8))).toEqual({ agreed: at(2, 8), contradicted: false })
})
