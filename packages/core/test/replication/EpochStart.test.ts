import { describe, expect, it } from "vitest"
import { EPOCHS_MAX } from "../../src/log/LeaderEpochs.ts"
import { EpochStart } from "../../src/replication/EpochStart.ts"

const marker = (epoch: number, offset: number, unclean = false) => ({ epoch, offset, unclean })

describe("EpochStart", () => {
  it("lists the entries between two positions in log order", () => {
    const markers = new EpochStart([marker(0, 0), marker(2, 5), marker(3, 5, true), marker(6, 9)])
    expect(markers.between(0, 5)).toEqual([marker(2, 5), marker(3, 5, true)])
    expect(markers.between(2, 8)).toEqual([marker(3, 5, true)])
    expect(markers.between(6, 100)).toEqual([])
    expect(markers.after(3)).toEqual(marker(6, 9))
    expect(() => markers.append(marker(6, 10))).toThrow("newer epoch")
    expect(() => new EpochStart([])).toThrow("record for its log start")
  })

  it("allows truncation below the high watermark only across an unclean election that the log does not know (rule 21)", () => {
    const markers = new EpochStart([marker(0, 0), marker(2, 5, true), marker(4, 9)])
    expect(markers.uncleanEpoch).toBe(2)
    expect(markers.lacksUnclean(-1)).toBe(false)
    expect(markers.lacksUnclean(2)).toBe(false)
    expect(markers.lacksUnclean(5)).toBe(true)
    expect(markers.lacksUnclean(1)).toBe(true)
    markers.truncateTo({ epoch: 0, offset: 3 })
    expect(markers.uncleanEpoch).toBe(-1)
    expect(markers.lacksUnclean(2)).toBe(true)
  })

  it("remembers an unclean epoch after the log start has passed its start record", () => {
    const markers = new EpochStart([marker(0, 0), marker(2, 5, true), marker(4, 9), marker(6, 20)])
    markers.startAt(10)
    expect(markers.all()).toEqual([marker(4, 10, true), marker(6, 20)])
    expect(markers.lacksUnclean(2)).toBe(false)
    expect(markers.lacksUnclean(5)).toBe(true)
  })

  it("evicts old empty epochs, but no unclean one", () => {
    const markers = new EpochStart([marker(0, 0)])
    for (let epoch = 1; epoch < EPOCHS_MAX + 10; epoch++) markers.append(marker(epoch, 7, epoch === 4))
    expect(markers.all().slice(0, 3)).toEqual([marker(0, 0), marker(4, 7, true), marker(10, 7)])
    expect([markers.size, markers.lacksUnclean(4)]).toEqual([EPOCHS_MAX + 2, false])
  })
})
