import { isUuid } from "@chronik-effect/core/base/Uuid.ts"
import { openNodeFile, replaceNodeFile } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { Disk, readWhole, writeWhole } from "../../../src/io/disk/Disk.ts"
import { make } from "../../../src/io/disk/DiskMemory.ts"

const on = (disk: Disk["Service"]) => Effect.provideService(Disk, disk)

it.effect("a new directory gets its ids once and counts its starts", () =>
  Effect.gen(function* () {
    const disk = make()
    const first = yield* openNodeFile("/data", { nodeId: 3 }).pipe(on(disk))
    const second = yield* openNodeFile("/data", { nodeId: 3 }).pipe(on(disk))
    expect(first).toMatchObject({ format: 20, nodeId: 3, incarnation: 1 })
    expect([isUuid(first.directoryId), isUuid(first.clusterId)]).toEqual([true, true])
    expect(second).toEqual({ ...first, incarnation: 2 })
    expect(JSON.parse(Buffer.from(readWhole(disk, "/data/node.json")).toString())).toEqual(second)
  })
)

it.effect("a directory whose damaged files are half moved aside opens only with peers", () =>
  Effect.gen(function* () {
    const disk = on(make())
    const old = yield* disk(openNodeFile("/data", { nodeId: 3, hasPeers: true }))
    yield* disk(replaceNodeFile("/data", old))
    const error = yield* Effect.flip(disk(openNodeFile("/data", { nodeId: 3 })))
    expect(error.message).toContain("Start it with its --peer list")
    const next = yield* disk(openNodeFile("/data", { nodeId: 3, hasPeers: true }))
    expect(next).toMatchObject({ replaces: old.directoryId, incarnation: old.incarnation + 1 })
    expect(next.directoryId).not.toBe(old.directoryId)
  })
)

it.effect("an incarnation is never reused after a crash", () =>
  Effect.gen(function* () {
    let disk = new SimulatedDisk(1)
    for (let incarnation = 1; incarnation <= 20; incarnation++) {
      const opened = yield* openNodeFile("/data", { nodeId: 3 }).pipe(on(disk.service))
      expect(opened.incarnation).toBe(incarnation)
      disk = disk.crash("uneven", incarnation)
    }
  })
)

it.effect("a directory of another node, cluster or format, or with a broken file, is rejected with a message", () =>
  Effect.gen(function* () {
    const disk = make()
    const rejection = (nodeId: number, clusterId?: string) =>
      openNodeFile("/data", { nodeId, clusterId }).pipe(
        on(disk),
        Effect.flip,
        Effect.map((error) => error.message)
      )
    yield* openNodeFile("/data", { nodeId: 3, clusterId: "one" }).pipe(on(disk))
    expect(yield* rejection(4)).toContain("belongs to node 3, but this is node 4")
    expect(yield* rejection(3, "two")).toContain("belongs to cluster one")
    const put = (text: string) => writeWhole(disk, "/data", "node.json", new TextEncoder().encode(text))
    put(`{ "format": 1 }`)
    expect(yield* rejection(3)).toContain(
      "it has format 1, but this version supports formats 2 to 21. Run the version that"
    )
    put(`{ "format": 22, "anything": "else" }`)
    expect(yield* rejection(3)).toContain(
      "it has format 22, but this version supports formats 2 to 21. A newer version wrote"
    )
    put(`{ "format": 2.5 }`)
    expect(yield* rejection(3)).toContain("fields are missing")
    put(`{ "format": 2, "nodeId": 3 }`)
    expect(yield* rejection(3)).toContain("fields are missing")
    put("")
    expect(yield* rejection(3)).toContain("it is not valid JSON")
  })
)
