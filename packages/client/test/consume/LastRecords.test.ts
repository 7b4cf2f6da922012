import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"
import { startsOfLast } from "../../src/consume/LastRecords.ts"
import { ledBy, on, play, withTopics } from "../MemoryCluster.ts"

it("finds the last records of dense and of sparse logs", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Prng(seed)
    const logs = [1, 3, 100_000].map((gapMax) => {
      let end = 0
      return Array.from({ length: 12 }, () => {
        const baseOffset = end + random.between(0, gapMax - 1)
        const offsets = Array.from({ length: random.between(1, 3) }, (_, at) => baseOffset + at)
        end = offsets.at(-1)! + 1
        return offsets
      })
    })
    const batchOf = (offsets: ReadonlyArray<number>) =>
      buildBatch(
        offsets.map(() => ({ value: null })),
        { baseOffset: offsets[0]! }
      )
    const fetch = on(FetchApi, ({ topics }) => {
      const partitions = topics[0]!.partitions.map(({ partition, fetchOffset }) => {
        const next = logs[partition]!.filter((offsets) => offsets.at(-1)! >= fetchOffset).slice(0, 2)
        return { partitionIndex: partition, records: concatBytes(next.map(batchOf)) }
      })
      return { responses: [{ topic: "t", partitions }] }
    })
    const count = random.between(1, 12)
    const all = logs.map((log) => log.flat())
    const ranges = all.map((log, partition) => ({
      topic: "t",
      topicId: ZERO_UUID,
      partition,
      from: 0,
      end: log.at(-1)! + 1
    }))
    const { result } = play([withTopics({ t: ledBy(1, 1, 2) }), fetch], (client) =>
      startsOfLast(client, ranges, count, 1)
    )
    const read = all.map((log, at) => log.filter((offset) => offset >= result[at]!))
    expect(read, `seed ${seed}`).toEqual(all.map((log) => log.slice(-count)))
  }
})
