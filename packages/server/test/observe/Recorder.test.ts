import { type Recorded, Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { At } from "@chronik-effect/server/observe/Rows.ts"
import { describe, expect, it } from "vitest"

const MINUTE = 60_000_000
const now = 100 * MINUTE + 5

interface Given {
  readonly id: number
  readonly micros: number
  readonly responded?: number
  readonly apiKey?: number
  readonly errorCode?: number
  readonly waited?: number
  readonly appended?: number
  readonly address?: number
  readonly endOffset?: number
}

const record = (recorder: Recorder, given: Given): void => {
  const { id, micros, responded = now, apiKey = 0, errorCode = 0, waited = 0 } = given
  const request = {
    connection: { id: 3 },
    apiKey,
    correlationId: id,
    clientId: "shop",
    start: 10,
    end: 522,
    receivedAtMicros: responded - micros,
    stalledMicros: 0
  }
  const { appended = responded, address = -1, endOffset = -1 } = given
  recorder.responded(request, responded, errorCode, appended, 0, 0, responded, waited, 7, endOffset, address)
}

const ids = (rows: ReadonlyArray<Recorded>) => rows.map(({ row }) => row[At.correlationId])
const sorted = (rows: ReadonlyArray<Recorded>) => ids(rows).sort((a, b) => a! - b!)

describe("the flight recorder", () => {
  it("has the newest requests first, and forgets the oldest", () => {
    const recorder = new Recorder()
    for (let id = 0; id < 5_000; id++) record(recorder, { id, micros: 10 })
    expect(recorder.count).toBe(5_000)
    expect(ids(recorder.last(3))).toEqual([4_999, 4_998, 4_997])
    expect(recorder.last(1)[0]).toMatchObject({ clientId: "shop" })
    const all = ids(recorder.last(1_000_000))
    expect(all).toHaveLength(2_048)
    expect(all.at(-1)).toBe(2_952)
  })

  it("keeps the slowest and the first failed of each API and minute", () => {
    const recorder = new Recorder()
    for (let id = 0; id < 100; id++) record(recorder, { id, micros: 1_000 + id })
    for (let id = 100; id < 20_000; id++) record(recorder, { id, micros: 10, errorCode: id % 50 === 0 ? 3 : 0 })
    record(recorder, { id: 20_000, micros: 5, apiKey: 19 })
    expect(sorted(recorder.kept("slow", 0, now))).toEqual([92, 93, 94, 95, 96, 97, 98, 99])
    expect(ids(recorder.kept("slow", 19, now))).toEqual([20_000])
    expect(ids(recorder.kept("failed", undefined, now))).toEqual([100, 150, 200, 250, 300, 350, 400, 450])
  })

  it("keeps only the start of a long client id and of a wait that names a long group", () => {
    const recorder = new Recorder()
    const long = "x".repeat(30_000)
    const request = { connection: { id: 3 }, apiKey: 11, correlationId: 0, clientId: long, start: 0, end: 9 }
    const handling = { pastWaits: [{ stage: "coordinate", by: "coordinator", text: `Group ${long}` }] }
    const times = { receivedAtMicros: now - 10, stalledMicros: 0 }
    recorder.responded({ ...request, ...times, handling }, now, 0, 0, 0, 0, 0, 0, -1, -1, -1)
    const [{ clientId, waits }] = recorder.kept("slow", 11, now) as [Recorded]
    expect([clientId?.length, waits[0]?.text.length]).toEqual([512, 512])
  })

  it("does not count a wait that the client requested as slow", () => {
    const recorder = new Recorder()
    record(recorder, { id: 0, micros: 500_000, waited: 499_990, apiKey: 1 })
    for (let id = 1; id <= 8; id++) record(recorder, { id, micros: 100, apiKey: 1 })
    expect(sorted(recorder.kept("slow", 1, now))).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  })

  it("keeps a minute for an hour, and uses its memory again", () => {
    const recorder = new Recorder()
    record(recorder, { id: 1, micros: 100, responded: now - 61 * MINUTE })
    record(recorder, { id: 2, micros: 100, responded: now - 30 * MINUTE })
    expect(ids(recorder.kept("slow", undefined, now))).toEqual([2])
    record(recorder, { id: 3, micros: 1, responded: now - MINUTE })
    record(recorder, { id: 4, micros: 1, responded: now })
    expect(sorted(recorder.kept("slow", undefined, now))).toEqual([2, 3, 4])
  })

  it("joins a produce with its block and with the acknowledgments of the replicas", () => {
    const recorder = new Recorder()
    const appended = now - 900
    recorder.committed(1_000, now - 950, now - 920)
    recorder.committed(2_000, now - 800, now - 600)
    recorder.acknowledged(7, 2, 41, now - 550, 40)
    recorder.acknowledged(7, 2, 42, now - 500, 41)
    recorder.acknowledged(8, 3, 99, now - 400, 0)
    recorder.acknowledged(7, 3, 50, now - 100, -1)
    recorder.acknowledged(7, 2, 60, now - 50, 42)
    record(recorder, { id: 1, micros: 1_000, appended, address: 1_000, endOffset: 42 })
    const [found] = recorder.last(1)
    expect([found!.row[At.second], found!.row[At.third]]).toEqual([now - 800, now - 600])
    expect([...found!.acknowledged].sort((a, b) => a.node - b.node)).toEqual([
      { node: 2, atMicros: now - 500 },
      { node: 3, atMicros: now - 100 }
    ])
    // A retained trace keeps it too, long after the ring buffers are overwritten.
    for (let i = 0; i < 20_000; i++) {
      recorder.committed(3_000 + i, now, now)
      recorder.acknowledged(9, 2, i, now, i - 1)
    }
    expect(recorder.kept("slow", undefined, now)[0]).toEqual(found)
  })

  it("adds a second row for a wait that follows the response, and leaves the first unchanged", () => {
    const recorder = new Recorder()
    record(recorder, { id: 1, micros: 10 })
    const first = recorder.newestOf(3)!
    expect(recorder.newestOf(4)).toBeUndefined()
    const wait = { stage: "send", by: "client", text: "" }
    recorder.released(first, wait, now, now + 700)
    expect(recorder.count).toBe(1)
    recorder.released(first, wait, now, now + 7_000)
    expect(recorder.last(2).map(({ row }) => row[At.released])).toEqual([now + 7_000, 0])
    expect(recorder.kept("slow", undefined, now).some(({ row }) => row[At.released] === now + 7_000)).toBe(true)
  })

  it("remembers what it wrote as a follower once that is durable", () => {
    const recorder = new Recorder()
    recorder.replicated(7, 10, 512, 100, now)
    recorder.replicated(7, 20, 512, 600, now + 10)
    recorder.committed(600, now + 20, now + 30)
    expect(recorder.replicatedWrite(7, 10, now + 30)!.row[At.responded]).toBe(now + 30)
    expect(recorder.replicatedWrite(7, 10, now + 29)).toBeUndefined()
    expect(recorder.replicatedWrite(7, 9, now + 30)).toBeUndefined()
    expect(recorder.replicatedWrite(7, 20, now + 30)).toBeUndefined()
    expect(recorder.replicatedWrite(8, 10, now + 30)).toBeUndefined()
  })

  it("writes nothing when it is off", () => {
    const recorder = new Recorder()
    recorder.enabled = false
    record(recorder, { id: 1, micros: 10 })
    expect(recorder.count).toBe(0)
    expect(recorder.last(10)).toEqual([])
  })
})
